//! Tests of the state machine: equal logs produce equal states however they are batched, time is monotonic, expired
//! objects are dropped, and fences take effect immediately.

mod accounting;
mod brute_force;
mod capacity;
mod commands;
mod golden;
mod kit;
mod memory;
mod properties;
mod rows;
mod time;
mod unknown;
mod waiting;
