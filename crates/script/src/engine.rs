//! Runs one script in a QuickJS runtime of its own.

use std::{cell::Cell, io, rc::Rc, time::Duration};

use keyraft_model::script::{Output, ScriptFailureCause};
use rquickjs::{
    CaughtError, Coerced, Context, Ctx, Exception, Function, Object, Runtime, Value,
    context::{EvalOptions, intrinsic},
};
use rustix::time::{ClockId, clock_gettime};

use crate::protocol::{CallLimits, Fault, Message};

macro_rules! modules {
    ($($name:literal),+) => { &[$((concat!("./", $name), include_str!(concat!("../bindings/", $name)))),+] };
}

/// The bindings. Each call compiles only those that it uses.
const MODULES: &[(&str, &str)] = modules![
    "authenticator.cjs",
    "classes.cjs",
    "client.cjs",
    "collections.cjs",
    "group.cjs",
    "keycloak-classes.cjs",
    "log.cjs",
    "main.cjs",
    "map.cjs",
    "object.cjs",
    "policy.cjs",
    "realm.cjs",
    "request.cjs",
    "role.cjs",
    "session.cjs",
    "stream.cjs",
    "string.cjs",
    "token.cjs",
    "user.cjs"
];

/// Defines `require`, and returns the exports of `main.cjs`.
const LOADER: &str = "(host) => {
  const loaded = new Map();
  const require = (name) => {
    if (!loaded.has(name)) {
      const module = {};
      host.compile(name)(module, require, host);
      loaded.set(name, module.exports);
    }
    return loaded.get(name);
  };
  return require('./main.cjs');
}";

/// The global that holds the entry point until the call starts.
const ENTRY: &str = "__run";
/// The script's file name in stack traces.
const SCRIPT_NAME: &str = "<script>";
const STACK_BYTES: usize = 1 << 20;

/// Typed arrays, atomics and the precise clock are left out.
type Builtins = (
    intrinsic::Date,
    intrinsic::Eval,
    intrinsic::RegExpCompiler,
    intrinsic::RegExp,
    intrinsic::Json,
    intrinsic::Proxy,
    intrinsic::MapSet,
    intrinsic::Promise,
);

/// The other end of the [protocol](crate::protocol).
pub(crate) trait Host {
    fn send(&self, message: &Message) -> io::Result<()>;
    fn receive(&self) -> io::Result<String>;
}

/// A runtime that is ready for one call. A second call fails.
pub(crate) struct Engine(Context);

impl Engine {
    pub(crate) fn new(host: Rc<dyn Host>) -> Result<Self, Fault> {
        let context = Runtime::new()
            .and_then(|runtime| Context::custom::<Builtins>(&runtime))
            .map_err(|error| Fault::new(ScriptFailureCause::Unavailable, error.to_string()))?;
        context.runtime().set_max_stack_size(STACK_BYTES);
        context.with(|ctx| install(&ctx, host).map_err(|error| fault(&ctx, error)))?;
        Ok(Self(context))
    }

    pub(crate) fn run(&self, source: &str, input: &str, limits: CallLimits) -> Result<Output, Fault> {
        let is_late = self.limit(limits);
        let result = self.0.with(|ctx| call(&ctx, source, input).map_err(|error| fault(&ctx, error)));
        if is_late.get() {
            let message = format!("used more than {} ms of processor time", limits.time.as_millis());
            return Err(Fault {
                cause: ScriptFailureCause::Timeout,
                line: result.err().and_then(|fault| fault.line),
                message,
            });
        }
        serde_json::from_str(&result?).map_err(|error| {
            Fault::new(ScriptFailureCause::Exception, format!("the result is not valid: {error}"))
        })
    }

    /// Applies the limits, and returns a flag that is set when the time is up.
    fn limit(&self, limits: CallLimits) -> Rc<Cell<bool>> {
        let is_late = Rc::new(Cell::new(false));
        let end = processor_time() + limits.time;
        let flag = Rc::clone(&is_late);
        self.0.runtime().set_memory_limit(limits.memory_bytes);
        self.0.runtime().set_interrupt_handler(Some(Box::new(move || {
            flag.set(processor_time() > end);
            flag.get()
        })));
        is_late
    }
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

fn install<'js>(ctx: &Ctx<'js>, host: Rc<dyn Host>) -> rquickjs::Result<()> {
    let send = move |ctx: Ctx<'js>, message: String| {
        exchange(&*host, &message).map_err(|error| Exception::throw_type(&ctx, &error.to_string()))
    };
    let compile = |ctx: Ctx<'js>, name: String| {
        let found = MODULES.iter().find(|(known, _)| *known == name);
        let (_, code) = found.ok_or_else(|| Exception::throw_reference(&ctx, &name))?;
        evaluate(&ctx, &name, format!("(module, require, host) => {{'use strict';{code}}}"))
    };
    let run_script = |ctx: Ctx<'js>, source: String| evaluate(&ctx, SCRIPT_NAME, source);
    let functions = Object::new(ctx.clone())?;
    functions.set("send", Function::new(ctx.clone(), send)?)?;
    functions.set("compile", Function::new(ctx.clone(), compile)?)?;
    functions.set("evaluate", Function::new(ctx.clone(), run_script)?)?;
    let entry: Function<'js> = ctx.eval::<Function<'js>, _>(LOADER)?.call((functions,))?;
    ctx.globals().set(ENTRY, entry)
}

fn exchange(host: &dyn Host, message: &str) -> io::Result<Option<String>> {
    match serde_json::from_str(message)? {
        query @ Message::Query(_) => host.send(&query).and_then(|()| host.receive()).map(Some),
        log @ Message::Log(..) => host.send(&log).map(|()| None),
        // The next call would take this call's real result for its own.
        Message::Done(_) => Err(io::ErrorKind::InvalidInput.into()),
    }
}

fn evaluate<'js>(ctx: &Ctx<'js>, name: &str, source: String) -> rquickjs::Result<Value<'js>> {
    let mut options = EvalOptions::default();
    options.strict = false;
    options.filename = Some(name.to_owned());
    ctx.eval_with_options(source, options)
}

fn call(ctx: &Ctx<'_>, source: &str, input: &str) -> rquickjs::Result<String> {
    let entry: Function<'_> = ctx.globals().get(ENTRY)?;
    ctx.globals().remove(ENTRY)?;
    entry.call((source, ctx.json_parse(input)?))
}

fn fault(ctx: &Ctx<'_>, error: rquickjs::Error) -> Fault {
    let text = |value: &Value<'_>| value.get::<Coerced<String>>().ok().map(|text| text.0);
    let (message, line) = match CaughtError::from_error(ctx, error) {
        CaughtError::Exception(thrown) => {
            (text(thrown.as_value()), thrown.stack().as_deref().and_then(line_in))
        }
        // QuickJS throws `null` when it has no memory left for an error.
        CaughtError::Value(thrown) => (text(&thrown).filter(|_| !thrown.is_null()), None),
        CaughtError::Error(error) => (Some(error.to_string()), None),
    };
    match message.filter(|message| message != "InternalError: out of memory") {
        Some(message) => Fault { cause: ScriptFailureCause::Exception, line, message },
        None => Fault { cause: ScriptFailureCause::Memory, line, message: "out of memory".to_owned() },
    }
}

/// The line of the innermost frame that belongs to the script rather than to the bindings.
fn line_in(stack: &str) -> Option<u32> {
    let position = stack.split_once(SCRIPT_NAME)?.1.strip_prefix(':')?;
    position.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

#[cfg(test)]
mod tests;
