//! Measures long copies behind a frame header: plain, and with [`tenet_base::copy`].
//!
//! `cargo run --release -p tenet-base --example copy_cost`
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "measuring needs a clock and an output"
)]

use bytes::{BufMut, BytesMut};
use std::hint::black_box;
use std::time::Instant;
use tenet_base::copy::{PutLong, shifted_buffer};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const PAGE_BYTES: usize = 4096;
/// A blob of a snapshot.
const COPY_BYTES: usize = 32 * 1024;
const COPIES: usize = 20_000;
const ROUNDS: usize = 5;

fn main() {
    let pages = vec![7; COPY_BYTES + PAGE_BYTES];
    let source = &pages[pages.as_ptr().align_offset(PAGE_BYTES)..][..COPY_BYTES];
    println!("GB/s, medians of {ROUNDS} interleaved rounds");
    println!("header     plain  put_long   shifted");
    // None, that of gRPC, that of HTTP/2, and the first that is long enough to be harmless.
    for header_bytes in [0, 5, 9, 32] {
        let bytes = header_bytes + COPY_BYTES;
        let plain = || BytesMut::with_capacity(bytes);
        let mut rounds = [const { Vec::new() }; 3];
        for _ in 0..ROUNDS {
            let put_slice = |out: &mut BytesMut| out.put_slice(black_box(source));
            let put_long = |out: &mut BytesMut| out.put_long(black_box(source));
            rounds[0].push(gb_per_s(plain(), header_bytes, put_slice));
            rounds[1].push(gb_per_s(plain(), header_bytes, put_long));
            rounds[2].push(gb_per_s(shifted_buffer(bytes), header_bytes, put_slice));
        }
        let [plain, long, shifted] = rounds.map(|mut rates| {
            rates.sort_by(f64::total_cmp);
            rates[ROUNDS / 2]
        });
        println!("{header_bytes:6}{plain:10.1}{long:10.1}{shifted:10.1}");
    }
}

fn gb_per_s(mut out: BytesMut, header_bytes: usize, copy: impl Fn(&mut BytesMut)) -> f64 {
    out.put_bytes(0, header_bytes);
    let began = Instant::now();
    for _ in 0..COPIES {
        out.truncate(header_bytes);
        copy(black_box(&mut out));
    }
    (COPIES * COPY_BYTES) as f64 / began.elapsed().as_nanos() as f64
}
