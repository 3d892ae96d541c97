//! Reads the body of a submitted form.

use axum::{
    body::{Body, Bytes},
    extract::Request,
};
use http::header;
use keyraft_core::Error;
use keyraft_web::{Fields, body, csrf};

use crate::admin::error::invalid;

/// The maximum number of values in a form.
const MAX_FIELDS: usize = 5_000;

/// The body of a submitted form.
#[derive(Default)]
pub(in crate::admin) struct Posted {
    pub(super) fields: Fields,
    /// The contents of uploaded files, by the names of their fields.
    pub(super) files: Vec<(String, Bytes)>,
    /// The names of those files, likewise.
    pub(super) file_names: Vec<(String, String)>,
}

impl Posted {
    /// Reads a URL-encoded or multipart body of at most `limit` bytes.
    pub(in crate::admin) async fn read(request: Request, limit: usize) -> Result<Self, Error> {
        let media_type = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
        let boundary = media_type.and_then(|media_type| multer::parse_boundary(media_type).ok());
        let too_large = || {
            invalid(
                "",
                format!("A form may have {} MiB and {MAX_FIELDS} values. Nothing was changed.", limit >> 20),
            )
        };
        let bytes = body::read(request, limit).await.map_err(|error| match error {
            body::BodyError::TooLarge => too_large(),
            body::BodyError::Unreadable => unreadable(),
        })?;
        let Some(boundary) = boundary else {
            let fields = Fields::read_up_to(&bytes, MAX_FIELDS).ok_or_else(too_large)?;
            return Ok(Self { fields, ..Self::default() });
        };
        let mut parts = multer::Multipart::new(Body::from(bytes).into_data_stream(), boundary);
        let (mut fields, mut files, mut file_names) = (Vec::new(), Vec::new(), Vec::new());
        while let Some(part) = parts.next_field().await.map_err(|_| unreadable())? {
            let (name, file_name) =
                (part.name().unwrap_or_default().to_owned(), part.file_name().map(str::to_owned));
            let contents = part.bytes().await.map_err(|_| unreadable())?;
            if file_name.is_none() {
                fields.push((name, String::from_utf8_lossy(&contents).into_owned()));
            } else if !contents.is_empty() {
                file_names.extend(file_name.map(|file_name| (name.clone(), file_name)));
                files.push((name, contents));
            }
            if fields.len() + files.len() > MAX_FIELDS {
                return Err(too_large());
            }
        }
        Ok(Self { fields: fields.into_iter().collect(), files, file_names })
    }

    /// Whether the form carries the CSRF token that is derived from `secret`.
    pub(in crate::admin) fn has_csrf_token(&self, secret: &str) -> bool {
        csrf::matches(secret, self.fields.get(csrf::FIELD))
    }
}

fn unreadable() -> Error {
    invalid("", "The form did not arrive whole. Nothing was changed.")
}
