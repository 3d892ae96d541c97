//! Compiles a JavaScript module once, and loads it into many QuickJS runtimes.
//!
//! QuickJS does not validate bytecode, so loading it is `unsafe`. This crate makes it safe by loading only what it has
//! compiled itself, in the same process.

use rquickjs::{Context, Ctx, Module, Runtime, Value, WriteOptions};

/// The bytecode of an ECMAScript module.
#[derive(Debug)]
pub struct Bytecode(Vec<u8>);

impl Bytecode {
    /// Compiles a module without imports. `name` appears in stack traces.
    ///
    /// # Errors
    /// Fails if the source has a syntax error.
    pub fn compile(name: &str, source: &str) -> rquickjs::Result<Self> {
        // A runtime of its own has no memory limit, which could leave the bytecode incomplete.
        let context = Context::full(&Runtime::new()?)?;
        let options = WriteOptions { strip_source: true, ..WriteOptions::default() };
        context.with(|ctx| Module::declare(ctx, name, source)?.write(options)).map(Self)
    }

    /// Evaluates the module in a context, and returns its default export.
    ///
    /// # Errors
    /// Fails if the module throws or waits, or if the runtime reaches one of its limits.
    pub fn default_export<'js>(&'static self, ctx: &Ctx<'js>) -> rquickjs::Result<Value<'js>> {
        // SAFETY: The bytes are the complete output of `Module::write` of the same QuickJS, because only `compile` creates
        // them and nothing changes them. QuickJS may keep pointers into them, which `'static` keeps valid.
        let module = unsafe { Module::load(ctx.clone(), &self.0) }?;

        let (module, evaluation) = module.eval()?;
        evaluation.result::<()>().unwrap_or(Err(rquickjs::Error::WouldBlock))?;
        module.get("default")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use rquickjs::Function;

    use super::*;

    fn context() -> Context {
        Context::full(&Runtime::new().unwrap()).unwrap()
    }

    #[test]
    fn each_runtime_gets_a_module_of_its_own() {
        static COUNTER: LazyLock<Bytecode> = LazyLock::new(|| {
            Bytecode::compile("counter", "let count = 0; export default () => ++count").unwrap()
        });

        for _ in 0..2 {
            context().with(|ctx| {
                let next: Function<'_> = COUNTER.default_export(&ctx).unwrap().get().unwrap();
                let counts: [u32; 2] = [next.call(()).unwrap(), next.call(()).unwrap()];
                assert_eq!(counts, [1, 2]);
            });
        }
    }

    #[test]
    fn syntax_errors_and_exceptions_are_reported() {
        static THROWS: LazyLock<Bytecode> =
            LazyLock::new(|| Bytecode::compile("throws", "export default 1; throw 2").unwrap());

        assert!(Bytecode::compile("broken", "export default (").is_err());
        context().with(|ctx| assert!(THROWS.default_export(&ctx).is_err()));
    }
}
