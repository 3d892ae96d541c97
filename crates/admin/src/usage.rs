//! `usage`: the daily totals of sign-ins, and the active users.

use keyraft_management::events::usage::DailyTotal;
use keyraft_web::time;
use serde_json::json;

use crate::{context::Context, error::Error, reply::Reply};

/// `GET usage`.
pub(crate) async fn read(cx: Context) -> Result<Reply, Error> {
    let usage = cx.admin.usage().await?;
    let day = |total: &DailyTotal| json!({"date": time::date(total.day), "signIns": total.sign_ins, "failures": total.failures});
    Ok(Reply::Json(json!({"periods": usage.periods, "days": usage.days.iter().map(day).collect::<Vec<_>>()})))
}
