// Carries out what the documentation of a Terraform provider shows: applies each example, reads everything back, plans
// again, which must find nothing to change, and destroys it. It does in one process what Terraform does with a provider.
//
//	story URL FILE…
//
// In an example, the blocks after a line `# Change:` update those of the same name in place.
//
// For each example it prints `file#number ok`, or a line with what went wrong. It is compiled as a part of the provider's
// own module, whose packages it uses.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"

	sdkjson "github.com/hashicorp/go-cty/cty/json"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/terraform-plugin-sdk/v2/diag"
	"github.com/hashicorp/terraform-plugin-sdk/v2/helper/schema"
	"github.com/hashicorp/terraform-plugin-sdk/v2/terraform"
	"github.com/keycloak/terraform-provider-keycloak/keycloak"
	"github.com/keycloak/terraform-provider-keycloak/provider"
	"github.com/zclconf/go-cty/cty"
	ctyjson "github.com/zclconf/go-cty/cty/json"
)

// A resource, or data that is looked up.
type block struct {
	kind, name string
	isData     bool
	body       *hclsyntax.Body
	schema     *schema.Resource
	config     *terraform.ResourceConfig
	state      *terraform.InstanceState
}

func (b *block) String() string { return b.kind + "." + b.name }

// An example as it is carried out.
type example struct {
	provider *schema.Provider
	client   *keycloak.KeycloakClient
	// What expressions may name: resources by kind and name, and data one level deeper.
	known map[string]map[string]any
	data  map[string]map[string]any
	made  []*block
}

func (e *example) run(text string) (problems []string) {
	defer func() {
		if panicked := recover(); panicked != nil {
			problems = append(problems, fmt.Sprint("panic: ", panicked))
		}
	}()
	defer func() { problems = append(problems, e.destroy()...) }()
	for _, stage := range strings.Split(text, "\n# Change:\n") {
		problems = append(problems, e.converge(stage)...)
	}
	return problems
}

// Applies a configuration, and then plans again.
func (e *example) converge(text string) (problems []string) {
	file, faults := hclsyntax.ParseConfig([]byte(text), "example.tf", hcl.InitialPos)
	if faults.HasErrors() {
		return []string{faults.Error()}
	}
	var waiting []*block
	for _, found := range file.Body.(*hclsyntax.Body).Blocks {
		if found.Type != "resource" && found.Type != "data" {
			continue
		}
		one := &block{kind: found.Labels[0], name: found.Labels[1], isData: found.Type == "data", body: found.Body}
		one.schema = e.provider.ResourcesMap[one.kind]
		if one.isData {
			one.schema = e.provider.DataSourcesMap[one.kind]
		}
		if one.schema == nil {
			return []string{"no " + one.kind + " in this provider"}
		}
		waiting = append(waiting, one)
	}
	for len(waiting) > 0 {
		var later []*block
		var why error
		for _, one := range waiting {
			config, err := e.evaluate(one.body)
			if err != nil {
				later, why = append(later, one), err
			} else if err := e.apply(one, config); err != nil {
				problems = append(problems, fmt.Sprintf("%s: %v", one, err))
			}
		}
		if len(later) == len(waiting) {
			problems = append(problems, fmt.Sprintf("%d blocks name what is not there: %v", len(later), why))
			break
		}
		waiting = later
	}
	for _, one := range e.made {
		if err := e.planAgain(one); err != nil {
			problems = append(problems, fmt.Sprintf("%s: %v", one, err))
		}
	}
	return problems
}

// Destroys what was made, the last first.
func (e *example) destroy() (problems []string) {
	for last := len(e.made) - 1; last >= 0; last-- {
		one := e.made[last]
		_, said := one.schema.Apply(context.Background(), one.state, &terraform.InstanceDiff{Destroy: true}, e.client)
		if err := failure(said); err != nil {
			problems = append(problems, fmt.Sprintf("%s, destroyed: %v", one, err))
		}
		// The provider recognizes a missing workflow by the text of a 400 response.
		if one.kind == "keycloak_workflow" {
			if state, _ := one.schema.RefreshWithoutUpgrade(context.Background(), one.state, e.client); state != nil {
				problems = append(problems, fmt.Sprintf("%s is not reported as gone", one))
			}
		}
	}
	return problems
}

func (e *example) apply(one *block, config map[string]any) error {
	ctx := context.Background()
	one.config = terraform.NewResourceConfigRaw(config)
	if err := failure(one.schema.Validate(one.config)); err != nil {
		return err
	}
	for _, old := range e.made {
		if !one.isData && old.String() == one.String() {
			return e.update(old, one.config)
		}
	}
	diff, err := one.schema.SimpleDiff(ctx, nil, one.config, e.client)
	if err != nil {
		return err
	}
	// This resource tells an unset argument from a false one by the raw configuration.
	if one.kind == "keycloak_saml_identity_provider" {
		text, err := json.Marshal(config)
		if err != nil {
			return err
		}
		if diff.RawConfig, err = sdkjson.Unmarshal(text, one.schema.CoreConfigSchema().ImpliedType()); err != nil {
			return err
		}
	}
	var said diag.Diagnostics
	if one.isData {
		one.state, said = one.schema.ReadDataApply(ctx, diff, e.client)
	} else {
		one.state, said = one.schema.Apply(ctx, &terraform.InstanceState{}, diff, e.client)
	}
	if one.state == nil || one.state.ID == "" {
		return fmt.Errorf("nothing was made: %v", failure(said))
	}
	of := e.known
	if one.isData {
		of = e.data
	} else {
		e.made = append(e.made, one)
	}
	read, values := one.schema.Data(one.state), map[string]any{}
	for name := range one.schema.Schema {
		values[name] = plain(read.Get(name))
	}
	values["id"] = one.state.ID
	if of[one.kind] == nil {
		of[one.kind] = map[string]any{}
	}
	of[one.kind][one.name] = values
	return failure(said)
}

// Changes an existing resource without replacing it.
func (e *example) update(one *block, config *terraform.ResourceConfig) error {
	ctx := context.Background()
	diff, err := one.schema.SimpleDiff(ctx, one.state, config, e.client)
	if err != nil {
		return err
	}
	if diff.Empty() || diff.RequiresNew() {
		return fmt.Errorf("the plan is not an update in place")
	}
	state, said := one.schema.Apply(ctx, one.state, diff, e.client)
	one.state, one.config = state, config
	return failure(said)
}

// Reads what is there; the plan for the same configuration must be empty then.
func (e *example) planAgain(one *block) error {
	ctx := context.Background()
	state, said := one.schema.RefreshWithoutUpgrade(ctx, one.state, e.client)
	if err := failure(said); err != nil {
		return err
	}
	if state == nil {
		return fmt.Errorf("it is gone")
	}
	one.state = state
	diff, err := one.schema.SimpleDiff(ctx, state, one.config, e.client)
	if err != nil || diff == nil {
		return err
	}
	var changes []string
	for name, change := range diff.Attributes {
		if change.Old != change.New || change.NewComputed {
			changes = append(changes, fmt.Sprintf("%s: %q is to be %q", name, change.Old, change.New))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	sort.Strings(changes)
	return fmt.Errorf("%s", strings.Join(changes, ", "))
}

// The arguments of a block, once everything that they name is there.
func (e *example) evaluate(body *hclsyntax.Body) (map[string]any, error) {
	names := map[string]cty.Value{"data": value(e.data)}
	for kind, of := range e.known {
		names[kind] = value(of)
	}
	context, arguments := &hcl.EvalContext{Variables: names}, map[string]any{}
	for name, argument := range body.Attributes {
		given, faults := argument.Expr.Value(context)
		if faults.HasErrors() {
			return nil, faults
		}
		if name != "depends_on" && !given.IsNull() {
			text, err := ctyjson.Marshal(given, given.Type())
			if err != nil {
				return nil, err
			}
			var argument any
			if err := json.Unmarshal(text, &argument); err != nil {
				return nil, err
			}
			arguments[name] = argument
		}
	}
	for _, nested := range body.Blocks {
		if nested.Type == "lifecycle" {
			continue
		}
		inner, err := e.evaluate(nested.Body)
		if err != nil {
			return nil, err
		}
		list, _ := arguments[nested.Type].([]any)
		arguments[nested.Type] = append(list, inner)
	}
	return arguments, nil
}

func value(of any) cty.Value {
	text, err := json.Marshal(of)
	if err != nil {
		panic(err)
	}
	kind, err := ctyjson.ImpliedType(text)
	if err != nil {
		panic(err)
	}
	made, err := ctyjson.Unmarshal(text, kind)
	if err != nil {
		panic(err)
	}
	return made
}

// Sets as lists, all the way down.
func plain(of any) any {
	switch of := of.(type) {
	case *schema.Set:
		return plain(of.List())
	case []any:
		list := make([]any, len(of))
		for at := range of {
			list[at] = plain(of[at])
		}
		return list
	case map[string]any:
		values := map[string]any{}
		for name, value := range of {
			values[name] = plain(value)
		}
		return values
	}
	return of
}

func failure(said diag.Diagnostics) error {
	var told []string
	for _, one := range said {
		if one.Severity == diag.Error {
			told = append(told, strings.TrimSpace(one.Summary+" "+one.Detail))
		}
	}
	if told == nil {
		return nil
	}
	return fmt.Errorf("%s", strings.Join(told, "; "))
}

func main() {
	client, err := keycloak.NewKeycloakClient(context.Background(), os.Args[1], "", "", "admin-cli", "", "master",
		"admin", "admin", "", "", "", "", "", true, 30, "", false, "", "", "story", false, nil, "")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	shown := regexp.MustCompile("(?s)```(?:hcl|terraform)\n(.*?)```")
	for _, path := range os.Args[2:] {
		page, err := os.ReadFile(path)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		for number, found := range shown.FindAllStringSubmatch(string(page), -1) {
			one := &example{provider: provider.KeycloakProvider(client), client: client,
				known: map[string]map[string]any{}, data: map[string]map[string]any{}}
			name := fmt.Sprintf("%s#%d", strings.TrimSuffix(filepath.Base(path), ".md"), number)
			problems := one.run(found[1])
			if problems == nil {
				fmt.Println(name, "ok")
			}
			for _, problem := range problems {
				fmt.Println(name, strings.ReplaceAll(problem, "\n", " "))
			}
		}
	}
}
