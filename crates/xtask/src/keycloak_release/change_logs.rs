//! Reads the changes to tables, columns and rows from Keycloak's Liquibase change logs.
//!
//! Indexes and constraints are left out, because they do not affect reading Keycloak's database.

use std::{fs, path::Path};

use anyhow::Result;

use super::{
    artifacts::{file_name, files},
    inventory::{Inventory, Item},
};

/// Reads an unpacked `keycloak-model-jpa`.
pub(super) fn read(folder: &Path) -> Result<Inventory> {
    let mut changes = Inventory::new();
    for file in files(&folder.join("META-INF"), |name| name.starts_with("jpa-changelog"))? {
        changes.extend(parse(&file_name(&file), &fs::read_to_string(&file)?));
    }
    Ok(changes)
}

/// Returns the file and each of its changes, since a patch release may append to an existing change log.
fn parse(file: &str, xml: &str) -> Inventory {
    let mut changes = Inventory::from([(file.to_owned(), Item::default())]);
    let xml = without_comments(xml);
    let mut change_set = "";
    // The open element whose `column` children define columns.
    let mut parent = None;
    for tag in xml.split('<') {
        let element = tag.split(|c: char| c.is_whitespace() || c == '>').next().unwrap_or_default();
        let value = |name| attribute(tag, name).unwrap_or_default();
        let table = value("tableName");
        let change = match element {
            "changeSet" => {
                change_set = value("id");
                continue;
            }
            "createTable" | "addColumn" | "dropColumn" if value("columnName").is_empty() => {
                parent = Some(format!("{element} {table}"));
                continue;
            }
            "/createTable" | "/addColumn" | "/dropColumn" => {
                parent = None;
                continue;
            }
            "column" => match &parent {
                Some(parent) => format!("{parent}.{}", value("name")),
                None => continue,
            },
            "dropColumn" | "modifyDataType" => format!("{element} {table}.{}", value("columnName")),
            "renameColumn" => {
                format!("{element} {table}.{} to {}", value("oldColumnName"), value("newColumnName"))
            }
            "renameTable" => format!("{element} {} to {}", value("oldTableName"), value("newTableName")),
            "dropTable" => format!("{element} {table}"),
            "insert" | "update" | "delete" => format!("{element} {table} in change set {change_set}"),
            "sql" => format!("{element} in change set {change_set}"),
            "customChange" => format!("{element} {}", value("class")),
            _ => continue,
        };
        let column_type = attribute(tag, "type").unwrap_or_else(|| value("newDataType"));
        changes.insert(format!("{file} {change}"), Item::of_type(column_type));
    }
    changes
}

fn without_comments(xml: &str) -> String {
    xml.split("-->").filter_map(|part| part.split("<!--").next()).collect()
}

/// Returns an attribute's value from the text that follows a `<`.
fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    let mut rest = tag;
    loop {
        let (before, after) = rest.split_once('=').filter(|(before, _)| !before.contains('>'))?;
        let mut quoted = after.trim_start().chars();
        let quote = quoted.next()?;
        let (value, tail) = quoted.as_str().split_once(quote)?;
        if before.split_whitespace().last() == Some(name) {
            return Some(value);
        }
        rest = tail;
    }
}

#[cfg(test)]
mod tests {
    use super::{super::inventory::compare, *};

    #[test]
    fn change_log_yields_its_tables_columns_and_data_changes() {
        let xml = r#"<changeSet author="keycloak" id="one">
            <createTable tableName="A">
                <column name="ID" type="VARCHAR(36)"><constraints nullable="false"/></column>
            </createTable>
            <createIndex tableName="A" indexName="I"><column name="INDEXED"/></createIndex>
            <!-- <dropTable tableName="COMMENTED"/> -->
            <addColumn
                tableName="B"><column type = 'INT' remarks="a > b" name="N"/></addColumn>
            <dropColumn tableName="B" columnName="X"/>
            <update tableName="B"><column name="UPDATED" value="1"/><where>tableName='C'</where></update>
            <dropColumn tableName="B"><column name="Y"/></dropColumn>
            <modifyDataType tableName="B" columnName="M" newDataType="TEXT"/>
            <renameColumn tableName="B" oldColumnName="O" newColumnName="P"/>
            <renameTable oldTableName="C" newTableName="D"/>
            <dropTable tableName="E"/>
            <customChange class="a.Custom"/>
            <sql>DELETE FROM F WHERE type = 'x'</sql>
        </changeSet>"#;

        assert_eq!(
            compare(&Inventory::new(), &parse("log", xml)),
            [
                "+ log",
                "+ log addColumn B.N: INT",
                "+ log createTable A.ID: VARCHAR(36)",
                "+ log customChange a.Custom",
                "+ log dropColumn B.X",
                "+ log dropColumn B.Y",
                "+ log dropTable E",
                "+ log modifyDataType B.M: TEXT",
                "+ log renameColumn B.O to P",
                "+ log renameTable C to D",
                "+ log sql in change set one",
                "+ log update B in change set one",
            ]
        );
    }
}
