//! pysaml2 in both roles, with every request sent to the next of three nodes.

use anyhow::Result;
use keyraft_harness::{Nodes, SamlProgram, Setup};

use super::skipped;

#[tokio::test(flavor = "multi_thread")]
async fn pysaml2_needs_no_sticky_sessions() -> Result<()> {
    let setup = Setup::three().with("KEYRAFT_OUTBOUND_ALLOWED_NETWORKS", "127.0.0.1/32");
    let Some(nodes) = Nodes::start_as(env!("CARGO_BIN_EXE_keyraft"), &setup).await? else {
        skipped();
        return Ok(());
    };
    let servers = [nodes.server(0)?, nodes.server(1)?, nodes.server(2)?];
    let urls = [servers[0].url(), servers[1].url(), servers[2].url()];
    for name in ["pysaml2_sp.py", "pysaml2_idp.py"] {
        let Some(program) = SamlProgram::new(name)? else { return Ok(()) };
        program.server("SERVER", &nodes.in_public()?, &urls).run().await?;
    }
    Ok(())
}
