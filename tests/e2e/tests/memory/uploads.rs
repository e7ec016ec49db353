//! Uploads that are small, or look harmless, but need much memory to be read or compiled.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::wasm::{CORE_MODULE, custom_section, custom_section_with, section};
use pumphouse_e2e::{TIMEOUT, TestEnv, guest, run_within};

pub(crate) const COMPILER_KILLED: &str = "compiler killed";

/// `(module (memory 256) (data (i32.const 0) "a") (data (i32.const 0xf00000) "b"))`. It has only
/// two bytes of data. But the engine stores a memory's initial content together with its gaps,
/// which would take 15 MiB.
const SPARSE_MEMORY: &[u8] = b"\0asm\x01\0\0\0\
    \x05\x04\x01\0\x80\x02\
    \x0b\x10\x02\0\x41\0\x0b\x01a\0\x41\x80\x80\xc0\x07\x0b\x01b";

/// `(module (table 1000000 funcref) (elem (i32.const 999999) 0) (func))`, which takes 4 MB in the
/// compiler.
const SPARSE_TABLE: &[u8] = b"\0asm\x01\0\0\0\
    \x01\x04\x01\x60\0\0\x03\x02\x01\0\
    \x04\x06\x01\x70\0\xc0\x84\x3d\
    \x09\x09\x01\0\x41\xbf\x84\x3d\x0b\x01\0\
    \x0a\x04\x01\x02\0\x0b";

/// Each function returns the sections that turn a harmless handler into a "bomb", an upload that
/// needs much memory.
const BOMBS: [fn() -> Vec<u8>; 6] = [
    || section(CORE_MODULE, SPARSE_TABLE).repeat(250),
    || custom_section_with("pumphouse:files", &archive_of_holes()),
    || custom_section_with("pumphouse:files", &archive_of_holes()),
    || section(CORE_MODULE, SPARSE_MEMORY).repeat(4),
    || {
        [section(CORE_MODULE, SPARSE_TABLE).repeat(120), custom_section("padding", 40 << 20)]
            .concat()
    },
    || {
        [section(CORE_MODULE, SPARSE_MEMORY).repeat(30), custom_section("padding", 8 << 20)]
            .concat()
    },
];

/// A host allows 30 deployments in a minute.
const DEPLOY_INTERVAL: Duration = Duration::from_secs(2);

/// A tar archive of 127 MiB with one sparse file. Nearly all of it is that file's list of five
/// million holes. The numbers below are offsets in GNU tar's header.
fn archive_of_holes() -> Vec<u8> {
    const BLOCKS: usize = 127 * 2_048 - 200;
    const HOLES_IN_BLOCK: usize = 21;

    let mut archive = vec![0; 512];
    let size = format!("{:011o}", BLOCKS * HOLES_IN_BLOCK);
    let fields =
        [(0, "a"), (124, "0"), (148, "        "), (156, "S"), (257, "ustar  "), (482, "\x01")];
    for (offset, text) in fields.into_iter().chain([(483, size.as_str())]) {
        archive[offset..][..text.len()].copy_from_slice(text.as_bytes());
    }
    let checksum = format!("{:06o}\0", archive.iter().copied().map(u32::from).sum::<u32>());
    archive[148..155].copy_from_slice(checksum.as_bytes());

    for block in 0..BLOCKS {
        for hole in 1..=HOLES_IN_BLOCK {
            let entry = format!("{:011o}\x0000000000000\0", block * HOLES_IN_BLOCK + hole);
            archive.extend_from_slice(entry.as_bytes());
        }
        archive.extend([u8::from(block + 1 < BLOCKS), 0, 0, 0, 0, 0, 0, 0]);
    }
    archive
}

/// Uploads one bomb after another until `end`, starting with the one at index `first`. Returns the
/// result of each upload.
pub(crate) fn upload_bombs(env: &TestEnv, tenant: &str, first: usize, end: Instant) -> Vec<String> {
    let (file, handler) = (format!("{tenant}.wasm"), format!("{tenant}/bomb"));
    let mut results = Vec::new();
    while Instant::now() < end {
        let bomb = [
            fs::read(guest("bench")).unwrap(),
            // The unique name avoids the cache of compiled code.
            custom_section(&format!("{handler}-{}", results.len()), 0),
            BOMBS[(first + results.len()) % BOMBS.len()](),
        ];
        fs::write(env.path(&file), bomb.concat()).unwrap();

        let mut deploy = env.pumphouse(&["deploy", &file, "--handler", &handler]);
        let output = run_within(15 * TIMEOUT, &mut deploy, "");
        let result = match output.code {
            0 => "deployed",
            _ if output.stderr.contains("short of memory when the compiler") => COMPILER_KILLED,
            _ => output.stderr.lines().last().unwrap_or_default(),
        };
        results.push(result.to_owned());
        sleep(DEPLOY_INTERVAL);
    }
    results
}
