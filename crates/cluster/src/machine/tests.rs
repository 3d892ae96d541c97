//! Tests of the state machine: equal logs produce equal states however they are batched, time is monotonic, expired
//! objects are dropped, and fences take effect immediately.

mod brute_force;
mod commands;
mod golden;
mod kit;
mod laws;
mod memory;
mod room;
mod rows;
mod time;
mod unknown;
mod waiting;
