//! C-17: messages that kill the host.

use std::sync::Arc;

use anyhow::{Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::State;
use pumphouse_state::MemoryState;

use super::{Absent, Case, Present, Shown, ack, case, defer, metadata};
use crate::bench::{Bench, both, same};
use crate::host::Setup;
use crate::rows::Place;

pub(super) const CASES: &[Case] = &[
    case!(
        "C-17",
        "killed",
        killed,
        "after three calls during which the host died it is dead-lettered without another one"
    ),
    case!(
        "C-17",
        "released",
        released,
        "a message that was released without a call, however often, reaches its handler"
    ),
    case!("C-17", "copies", copies, "never applied to a rejected copy"),
    case!(
        "C-17",
        "undecodable",
        undecodable,
        "what can't be decoded stays unacceptable at any count"
    ),
];

async fn killed(bench: Bench) -> Result<Shown> {
    let after = async |calls: u32| {
        let channel = bench.channel().await?;
        channel.send("m", ack()).await?;
        let id = channel.deliver_in_vain(Place::Source, 1).await?;
        let state = Arc::new(MemoryState::new());
        let key = channel.mark(&id);
        for _ in 0..calls {
            state.call_began(&key).await?;
        }
        let host = channel.host(Setup { state: Some(state), ..Setup::budget(1) }).await?;
        channel.holds(Place::Source, 0).await?;
        host.stop().await?;
        anyhow::Ok((channel, host))
    };
    let ((dead, none), (_, once)) = both(after(3), after(2)).await?;
    same("calls after three", none.calls.len(), 0)?;
    same("calls after two", once.calls.len(), 1)?;
    let copy = dead.copy(Place::DeadLetter).await?;
    same("the reason", metadata(&copy, names::REJECTION_REASON), "DeliveryError")?;
    let why = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(why.contains("the host was killed during 3 earlier calls"), "the text is {why:?}");
    Ok(Present)
}

async fn released(bench: Bench) -> Result<Shown> {
    let channel = bench.channel().await?;
    channel.send("m", ack()).await?;
    channel.deliver_in_vain(Place::Source, 6).await?;
    let state: Arc<dyn State> = Arc::new(MemoryState::new());
    let host = channel.host(Setup { state: Some(state), ..Setup::budget(1) }).await?;
    host.acked("m").await?;
    channel.holds(Place::Source, 0).await?;
    host.stop().await?;
    same("calls", host.calls.len(), 1)?;
    Ok(Present)
}

async fn copies(bench: Bench) -> Result<Shown> {
    let channel = bench.channel().await?;
    let host = channel.host(Setup::budget(1)).await?;
    channel.send("m", defer()).await?;
    channel.holds(Place::DeadLetter, 1).await?;
    host.stop().await?;
    let id = channel.deliver_in_vain(Place::DeadLetter, 1).await?;
    let state = Arc::new(MemoryState::new());
    for _ in 0..3 {
        state.call_began(&channel.mark(&id)).await?;
    }
    let setup = Setup {
        reads: Place::DeadLetter,
        dead_letter: Some(Place::Invalid),
        invalid_message: None,
        state: Some(state),
        ..Setup::budget(1)
    };
    let reader = channel.host(setup).await?;
    channel.holds(Place::Invalid, 1).await?;
    reader.stop().await?;
    same("the counts", reader.calls.counts("m"), vec![1])?;
    Ok(Present)
}

async fn undecodable(bench: Bench) -> Result<Shown> {
    let channel = bench.channel().await?;
    channel.send_undecodable("m").await?;
    channel.deliver_in_vain(Place::Source, 4).await?;
    let host = channel.host(Setup::budget(1)).await?;
    if bench.configuration().decodes_everything() {
        // The encoding header has no special meaning here, so the handler gets the body.
        channel.holds(Place::Source, 0).await?;
        host.stop().await?;
        same("calls", host.calls.len(), 1)?;
        return Ok(Absent);
    }
    channel.holds(Place::Invalid, 1).await?;
    channel.holds(Place::Source, 0).await?;
    host.stop().await?;
    same("calls", host.calls.len(), 0)?;
    let copy = channel.copy(Place::Invalid).await?;
    same("the reason", metadata(&copy, names::REJECTION_REASON), "Unacceptable")?;
    let why = metadata(&copy, names::REJECTION_MESSAGE);
    ensure!(why.contains("could not be decoded"), "the text is {why:?}");
    Ok(Present)
}
