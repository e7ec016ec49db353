//! Acknowledges every message. It doesn't use the standard library, so it doesn't import WASI:
//! benchmarks compare both.

#![cfg(target_family = "wasm")]
#![no_std]

extern crate alloc;

// The rest of the SDK needs the standard library.
#[path = "../../../rust/src/wit/bindings.rs"]
#[rustfmt::skip]
mod bindings;

use alloc::string::String;
use core::alloc::{GlobalAlloc, Layout};
use core::ffi::c_void;
use core::panic::PanicInfo;

use bindings::exports::pumphouse::handler::incoming_handler::Guest;
use bindings::pumphouse::handler::types::{Message, Outcome};
// The bindings use it.
use wit_bindgen as _;

struct Bare;

impl Guest for Bare {
    fn handle(_message: Message) -> Result<Outcome, String> {
        Ok(Outcome::Ack)
    }
}

bindings::export_handler!(Bare with_types_in bindings);

/// Allocates the memory that the host writes a message to. The standard library would provide this
/// function.
///
/// # Safety
///
/// `old` is null or a block that an earlier call returned. The canonical ABI needs no larger
/// alignment than `realloc` guarantees.
#[unsafe(no_mangle)]
unsafe extern "C" fn cabi_realloc(
    old: *mut u8,
    _size_of_old: usize,
    align: usize,
    size: usize,
) -> *mut u8 {
    if size == 0 {
        return core::ptr::without_provenance_mut(align);
    }
    // SAFETY: see above.
    let block: *mut u8 = unsafe { realloc(old.cast(), size) }.cast();
    if block.is_null() { core::arch::wasm32::unreachable() } else { block }
}

#[panic_handler]
fn panic(_info: &PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

/// The C library's allocator, which needs nothing from the host.
struct Libc;

#[link(name = "c")]
unsafe extern "C" {
    fn aligned_alloc(align: usize, size: usize) -> *mut c_void;
    fn realloc(block: *mut c_void, size: usize) -> *mut c_void;
    fn free(block: *mut c_void);
}

// SAFETY: `aligned_alloc` returns null or a new block of this size and alignment. It requires a
// size that is a multiple of the alignment. `free` accepts these blocks.
unsafe impl GlobalAlloc for Libc {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let size = layout.size().next_multiple_of(layout.align());
        // SAFETY: see above.
        unsafe { aligned_alloc(layout.align(), size).cast() }
    }

    unsafe fn dealloc(&self, block: *mut u8, _layout: Layout) {
        // SAFETY: see above.
        unsafe { free(block.cast()) }
    }
}

#[global_allocator]
static ALLOCATOR: Libc = Libc;
