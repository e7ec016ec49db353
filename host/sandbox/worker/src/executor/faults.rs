//! Explains to the handler's author why a call gave no answer. Turns the traps and errors of a
//! guest into faults.

use pumphouse_contract::settings::Limits;
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Fault, FaultKind};
use pumphouse_protocol::MAX_RESULT_BYTES;
use pumphouse_protocol::common::{escape, format_size, truncate_to_millis};
use wasmtime::component::ResourceTableError;
use wasmtime::{Error, GcHeapOutOfMemory, ThrownException, Trap, WasmBacktrace};
use wasmtime_wasi::I32Exit;
use wasmtime_wasi_http::FieldMapError;

use super::error_text::{self, MAX_DETAIL_BYTES};
use crate::capabilities::InputTooLarge;
use crate::engine::{GUEST_STACK_BYTES, MAX_BACKTRACE_FRAMES};
use crate::guest::{
    DeadlinePassed, DeniedGrowth, EventBehindMiddleware, Redactor, RequestsTooLarge, ResultTooLarge,
};
use crate::schedule::{LimitedBy, Meter, Overrun};
use crate::worlds::HandlerError;
use crate::worlds::messaging::MessagesTooLarge;

const MAX_NAME_BYTES: usize = 200;

/// If a backtrace has all 32 frames, but at most 8 different functions, it probably shows a
/// recursion.
const MAX_RECURSION_FUNCTIONS: usize = MAX_BACKTRACE_FRAMES / 4;

/// An invalid access above this address indicates a stack overflow. C and Rust put the stack at the
/// start of the memory. It grows downwards, so an overflow wraps around to about 4 GiB.
const MIN_WRAPPED_ADDRESS: u64 = 0xF000_0000;

/// The state of a call when it failed.
pub(super) struct FaultContext<'a> {
    pub(super) is_instantiated: bool,
    pub(super) limits: &'a Limits,
    pub(super) denied: Option<DeniedGrowth>,
    pub(super) meter: &'a Meter,
    pub(super) redactor: &'a Redactor,
    /// The last lines that the guest logged or printed.
    pub(super) last_logs: Vec<String>,
    /// The last line that the guest logged at the level `critical`. C can't unwind to return an
    /// error, so our C library logs such a line and aborts.
    pub(super) last_critical: Option<String>,
}

impl FaultContext<'_> {
    /// Creates the fault for an error that ended a call.
    pub(super) fn guest_fault(self, error: &Error) -> Fault {
        if let Some(HandlerError(text)) = error.downcast_ref() {
            return self.error_fault(text);
        }

        let backtrace = backtrace(error);
        let fault = match error.downcast_ref::<Trap>() {
            Some(trap) => self.explain_trap(*trap, error, &backtrace),
            None => self.explain_error(error, &backtrace),
        };
        Fault { backtrace, last_logs: self.last_logs, ..fault }
    }

    /// Creates the fault for an error that the handler returned.
    fn error_fault(self, text: &str) -> Fault {
        // Redact first: a secret that is shortened or escaped can't be recognized.
        let text = self.redactor.redact(text);
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
        let lines: Vec<_> = lines.collect();

        let (fault, rest) = match self.denied {
            // If the call was denied memory, report that as the cause. Interpreters turn a failed
            // allocation into an exception.
            Some(denied) => (self.explain_denied_growth(denied), lines.as_slice()),
            None => {
                let (detail, rest) = error_text::summarize(&lines);
                (Fault::new(FaultKind::Error, detail), rest)
            }
        };

        let frames = error_text::first_and_last(rest, MAX_BACKTRACE_FRAMES);
        let frames = frames.into_iter().map(|line| escape(line, MAX_NAME_BYTES));
        Fault { backtrace: frames.collect(), last_logs: self.last_logs, ..fault }
    }

    /// Creates the fault for a call that ran out of time.
    pub(super) fn overrun_fault(self, overrun: Overrun) -> Fault {
        let fault = match overrun {
            Overrun::CpuLimit => self.explain_cpu_limit(),
            Overrun::DeadlineWhileWaiting => {
                self.explain_deadline("waiting in a host call or for a processor")
            }
            Overrun::LateAnswer => self.explain_deadline("about to finish"),
        };
        Fault { last_logs: self.last_logs, ..fault }
    }

    fn explain_cpu_limit(&self) -> Fault {
        let detail = format!(
            "CPU limit exceeded: used {:?}, limit {:?}; raise `limits.cpu` if the handler needs more",
            truncate_to_millis(self.meter.cpu),
            self.limits.cpu.unwrap_or_default()
        );
        Fault::new(FaultKind::Cpu, detail)
    }

    fn explain_trap(&self, trap: Trap, error: &Error, backtrace: &[String]) -> Fault {
        match trap {
            _ if matches!(backtrace, [name, ..] if name == "__stack_chk_fail") => {
                let detail = "buffer overflow: the handler wrote past the end of a local array";
                Fault::new(FaultKind::Trap, detail)
            }
            Trap::StackOverflow => {
                let limit = format_size(GUEST_STACK_BYTES as u64);
                Fault::new(
                    FaultKind::Stack,
                    format!("stack overflow: recursion too deep, limit {limit}"),
                )
            }
            Trap::StringOutOfBounds
            | Trap::ListOutOfBounds
            | Trap::InvalidDiscriminant
            | Trap::InvalidChar
            | Trap::UnalignedPointer => explain_invalid_value(&trap.to_string()),
            _ => match (panic_text(&self.last_logs), self.denied) {
                // Denied memory explains a panic too, because Python's bindings panic if they can't
                // allocate an object.
                (_, Some(denied)) => self.explain_denied_growth(denied),
                (Some(text), None) => {
                    Fault::new(FaultKind::Trap, format!("the handler panicked: {text}"))
                }
                (None, None) if trap == Trap::MemoryOutOfBounds => {
                    explain_invalid_access(error, backtrace)
                }
                (None, None) => Fault::new(FaultKind::Trap, self.describe_trap(trap)),
            },
        }
    }

    /// Describes a trap. Prefers the cause that the guest has printed or logged before it trapped.
    fn describe_trap(&self, trap: Trap) -> String {
        if let Some(text) = go_panic_text(&self.last_logs) {
            return text;
        }
        if let Some(text) = &self.last_critical {
            return shorten(text, MAX_DETAIL_BYTES);
        }

        let text = trap.to_string().replace("wasm trap: ", "");
        let advice = match trap {
            Trap::IndirectCallToNull => "; look for a function pointer or a FILE that is NULL",
            _ => "",
        };
        format!("the handler trapped: {text}{advice}")
    }

    /// Explains errors other than traps: errors from host functions, and invalid values from the
    /// guest.
    fn explain_error(&self, error: &Error, backtrace: &[String]) -> Fault {
        use FieldMapError::{TooManyFields, TotalSizeTooBig};
        let text = escape(&error.root_cause().to_string(), MAX_DETAIL_BYTES);
        if error.is::<DeadlinePassed>() {
            self.explain_deadline("computing")
        } else if let Some(I32Exit(status)) = error.downcast_ref() {
            let mut detail =
                format!("the handler ended with exit status {status} instead of an outcome");
            // Programs print the reason before they exit, as Go's `log.Fatal` does.
            if let Some(line) = self.last_logs.last()
                && *status != 0
            {
                detail += &format!("; its last output: {}", shorten(line, MAX_DETAIL_BYTES));
            }
            Fault::new(FaultKind::Exit, detail)
        } else if matches!(error.downcast_ref(), Some(ResourceTableError::Full))
            // The engine has no type for this error.
            || text.contains("store handle limit exceeded")
        {
            let detail = "too many open handles, such as streams and timers; drop unused ones";
            Fault::new(FaultKind::Table, detail)
        } else if let Some(TotalSizeTooBig | TooManyFields) = error.downcast_ref() {
            let detail = "a request has too many headers, or they are larger than 32KiB";
            Fault::new(FaultKind::ResultSize, detail)
        } else if error.is::<ThrownException>() {
            self.explain_trap(Trap::UncaughtException, error, backtrace)
        } else if error.is::<GcHeapOutOfMemory<()>>() {
            self.explain_trap(Trap::AllocationTooLarge, error, backtrace)
        } else if error.is::<EventBehindMiddleware>() {
            Fault::new(FaultKind::Error, EventBehindMiddleware.to_string())
        } else if error.is::<MessagesTooLarge>() {
            Fault::new(FaultKind::Memory, format!("{MessagesTooLarge}; drop unused ones"))
        } else if error.is::<RequestsTooLarge>() {
            let limit = format_size(self.limits.memory);
            let detail = format!(
                "memory limit of {limit} exceeded: {RequestsTooLarge}; \
                 start fewer together, close unused ones, or raise `limits.memory`"
            );
            Fault::new(FaultKind::Memory, detail)
        } else if let Some(error) = error.downcast_ref::<InputTooLarge>() {
            Fault::new(FaultKind::ResultSize, error.to_string())
        } else if error.is::<ResultTooLarge>() || text.contains("fuel allocated for hostcalls") {
            let limit = format_size(MAX_RESULT_BYTES as u64);
            let detail = format!(
                "the handler passed more than {limit} to the host, \
                 or more than 10MiB in a message or a statement"
            );
            Fault::new(FaultKind::ResultSize, detail)
        } else if text.contains("requested len") {
            Fault::new(
                FaultKind::ResultSize,
                format!("the handler requested too much data: {text}"),
            )
        } else if self.is_instantiated {
            explain_invalid_value(&text)
        } else if let Some(denied) = self.denied {
            self.explain_denied_growth(denied)
        } else if is_system_error(error) {
            let detail = format!(
                "the operating system refused to create an instance: {text}; \
                 check the machine's free memory and `vm.max_map_count`"
            );
            Fault::new(FaultKind::Host, detail)
        } else {
            Fault::new(
                FaultKind::Instantiation,
                format!("the component could not be instantiated: {text}"),
            )
        }
    }

    fn explain_deadline(&self, activity: &str) -> Fault {
        let deadline = self.limits.deadline;
        let waited = self.meter.waited_since_start();
        // The guest isn't to blame if it mostly waited for a processor and hardly ran.
        let is_starved = waited > deadline / 2 && self.meter.cpu < deadline / 10;

        let waited = truncate_to_millis(waited);
        let cpu = truncate_to_millis(self.meter.cpu);
        if !is_starved {
            let detail = format!(
                "the handler did not answer within its deadline of {deadline:?}: it was {activity}, and had run for \
                 {cpu:?}; raise `limits.deadline` if it needs longer"
            );
            return Fault::new(FaultKind::Deadline, detail);
        }

        let remedy = match self.meter.limited_by {
            Some(LimitedBy::Tenant) => "raise the tenant's `limits.max_running`",
            Some(LimitedBy::Host) | None => "add processors, raise the tenant's `limits.weight`",
        };
        let detail = format!(
            "the deadline of {deadline:?} passed while the handler waited for a processor: it waited for {waited:?} \
             and ran for {cpu:?}; {remedy}, or lower the concurrency of its handlers"
        );
        Fault::new(FaultKind::Starved, detail)
    }

    fn explain_denied_growth(&self, denied: DeniedGrowth) -> Fault {
        match denied {
            DeniedGrowth::Memory { requested } => {
                let requested = format_size(requested);
                let limit = format_size(self.limits.memory);
                let detail = format!(
                    "memory limit exceeded: requested {requested}, limit {limit}; \
                     raise `limits.memory` if the handler needs more"
                );
                Fault::new(FaultKind::Memory, detail)
            }
            DeniedGrowth::Table { requested } => Fault::new(
                FaultKind::Table,
                format!("table limit exceeded: requested {requested} elements"),
            ),
        }
    }
}

/// Whether the operating system failed while no guest code was running, which an error shows by
/// having no WebAssembly backtrace. Such an error is the host's fault. A guest must not be able to
/// cause one, because the host's faults don't count towards `max_deliveries`.
fn is_system_error(error: &Error) -> bool {
    let is_from_system = error.is::<rustix::io::Errno>()
        || error.is::<std::io::Error>()
        || error.is::<wasmtime::OutOfMemory>();
    is_from_system && !error.is::<WasmBacktrace>()
}

fn explain_invalid_access(error: &Error, backtrace: &[String]) -> Fault {
    // The engine reports the address only as text, and not for every instruction.
    let address = error.chain().find_map(|cause| {
        let text = cause.to_string();
        let digits = text.strip_prefix("memory fault at wasm address 0x")?.split(' ').next()?;
        u64::from_str_radix(digits, 16).ok()
    });

    if is_recursion(backtrace) || address.is_some_and(|address| address >= MIN_WRAPPED_ADDRESS) {
        let detail = format!(
            "probable stack overflow in {}: local variables too large or recursion too deep; \
             move large arrays to the heap, or raise the linker's `-z stack-size`",
            backtrace.first().map_or("a function", String::as_str)
        );
        return Fault::new(FaultKind::Stack, detail);
    }

    let detail = "out of bounds memory access; look for an invalid pointer, index or length, or a large local array";
    Fault::new(FaultKind::Trap, detail)
}

fn explain_invalid_value(text: &str) -> Fault {
    Fault::new(
        FaultKind::InvalidResult,
        format!("the handler passed an invalid value to the host: {text}"),
    )
}

/// Finds the message of a Rust panic: `thread … panicked at FILE:LINE:COLUMN:`, then the message,
/// then a note.
fn panic_text(last_lines: &[String]) -> Option<String> {
    let index = last_lines.iter().rposition(|line| line.contains("panicked at "))?;
    let location = last_lines.get(index)?.split_once("panicked at ")?.1.trim_end_matches(':');
    let message =
        last_lines.get(index + 1..)?.iter().take_while(|line| !line.starts_with("note: "));
    let message = message.cloned().collect::<Vec<_>>().join(" ");
    let message = shorten(&message, MAX_DETAIL_BYTES);

    Some(if message.is_empty() {
        format!("at {location}")
    } else {
        format!("{message} (at {location})")
    })
}

/// Finds the message of a Go panic, and the first `/PATH/FILE.go:LINE +OFFSET` after it that is
/// outside the runtime.
fn go_panic_text(last_lines: &[String]) -> Option<String> {
    let is_start = |line: &String| line.starts_with("panic: ") || line.starts_with("fatal error: ");
    let (message, trace) =
        last_lines.get(last_lines.iter().rposition(is_start)?..)?.split_first()?;
    let frame = trace.iter().find(|line| line.contains(".go:") && !line.contains("runtime/"))?;
    let place = shorten(frame.rsplit('/').next()?.split(' ').next()?, MAX_NAME_BYTES);
    Some(format!("{} ({place})", shorten(message, MAX_DETAIL_BYTES - MAX_NAME_BYTES)))
}

fn backtrace(error: &Error) -> Vec<String> {
    let frames = error.downcast_ref::<WasmBacktrace>().map_or(&[][..], WasmBacktrace::frames);
    frames.iter().map(|frame| function_name(frame.func_name(), frame.func_index())).collect()
}

fn function_name(name: Option<&str>, index: u32) -> String {
    match name {
        Some(name) => {
            // Shorten the name first, because a hostile component could choose one that demangles
            // to a huge text.
            let name = shorten(name, MAX_NAME_BYTES * 4);
            escape(&format!("{:#}", rustc_demangle::demangle(&name)), MAX_NAME_BYTES)
        }
        None => format!("function {index}"),
    }
}

fn is_recursion(trace: &[String]) -> bool {
    let mut functions: Vec<&String> = trace.iter().collect();
    functions.sort_unstable();
    functions.dedup();
    trace.len() == MAX_BACKTRACE_FRAMES && functions.len() <= MAX_RECURSION_FUNCTIONS
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn lines(lines: &[&str]) -> Vec<String> {
        lines.iter().map(|line| (*line).to_owned()).collect()
    }

    fn explain(
        error: Error,
        limits: &Limits,
        meter: &Meter,
        denied: Option<DeniedGrowth>,
    ) -> Fault {
        let (redactor, last_logs) = (&Redactor::default(), Vec::new());
        FaultContext {
            is_instantiated: false,
            limits,
            denied,
            meter,
            redactor,
            last_logs,
            last_critical: None,
        }
        .guest_fault(&error)
    }

    fn returned(text: &str, denied: Option<DeniedGrowth>) -> Fault {
        explain(HandlerError(text.into()).into(), &Limits::default(), &Meter::default(), denied)
    }

    #[test]
    fn an_error_is_split_into_its_message_and_its_stack_trace() {
        let fault =
            returned("KeyError: '\u{1b}' (a.py:17)\r\n\tprice (a.py:17)\n\n  in\rhandle\n", None);
        assert_eq!(fault.kind, FaultKind::Error);
        assert_eq!(fault.detail, "KeyError: '\\u{1b}' (a.py:17)");
        assert_eq!(fault.backtrace, ["price (a.py:17)", "in\\rhandle"]);
        assert!(returned("\n", None).detail.contains("without a text"));
    }

    #[test]
    fn a_long_error_is_shortened_and_keeps_its_place() {
        let fault = returned(&format!("{} (a.py:17)\n", "語".repeat(999)).repeat(99), None);
        assert!(fault.detail.len() <= MAX_DETAIL_BYTES && fault.detail.ends_with("(a.py:17)"));
        assert_eq!(fault.backtrace.len(), MAX_BACKTRACE_FRAMES);
        assert!(fault.backtrace.iter().all(|line| line.len() <= MAX_NAME_BYTES));
    }

    #[test]
    fn an_error_after_a_failed_allocation_is_a_memory_fault() {
        let fault = returned("MemoryError", Some(DeniedGrowth::Memory { requested: 1 << 30 }));
        assert_eq!((fault.kind, fault.backtrace), (FaultKind::Memory, lines(&["MemoryError"])));
    }

    #[test]
    fn a_failed_system_call_during_instantiation_is_the_hosts_fault() {
        let kind = |error| explain(error, &Limits::default(), &Meter::default(), None).kind;
        let mmap = Error::from(rustix::io::Errno::NOMEM).context("mmap failed");
        assert_eq!(kind(mmap), FaultKind::Host);
        assert_eq!(kind(Error::msg("too many instances")), FaultKind::Instantiation);
    }

    #[test]
    fn a_panic_is_reported_with_its_message_and_location() {
        let last_lines = lines(&[
            "Info: before",
            "thread '<unnamed>' (1) panicked at src/lib.rs:23:5:",
            "order of 4 bytes",
            "has no customer",
            "note: run with `RUST_BACKTRACE=1` environment variable to display a backtrace",
        ]);
        assert_eq!(
            panic_text(&last_lines).unwrap(),
            "order of 4 bytes has no customer (at src/lib.rs:23:5)"
        );
        assert_eq!(panic_text(&last_lines[..1]), None);
    }

    #[test]
    fn only_a_line_that_was_logged_as_critical_explains_a_trap() {
        let mut context = FaultContext {
            is_instantiated: true,
            limits: &Limits::default(),
            denied: None,
            meter: &Meter::default(),
            redactor: &Redactor::default(),
            last_logs: lines(&["Critical: only printed"]),
            last_critical: None,
        };
        assert!(context.describe_trap(Trap::IndirectCallToNull).ends_with("that is NULL"));

        context.last_critical = Some("logged".to_owned());
        assert_eq!(context.describe_trap(Trap::UnreachableCodeReached), "logged");
    }

    #[test]
    fn names_are_demangled_and_escaped() {
        let mangled = "_ZN8handlers4read17h0123456789abcdefE";
        assert_eq!(function_name(Some(mangled), 7), "handlers::read");
        assert_eq!(function_name(Some("a\nFORGED"), 7), "a\\nFORGED");
        assert_eq!(function_name(None, 7), "function 7");
    }

    #[test]
    fn a_denied_growth_explains_the_trap_that_follows_it() {
        let limits = Limits { memory: 16 << 20, ..Limits::default() };
        let error = || Error::from(Trap::UnreachableCodeReached);
        let meter = Meter::default();
        let denied = Some(DeniedGrowth::Memory { requested: 17 << 20 });
        let fault = explain(error(), &limits, &meter, denied);
        assert_eq!(fault.kind, FaultKind::Memory);
        assert!(fault.detail.contains("17MiB") && fault.detail.contains("16MiB"), "{fault:?}");
        assert!(fault.detail.contains("`limits.memory`"), "{fault:?}");
        assert_eq!(explain(error(), &limits, &meter, None).kind, FaultKind::Trap);
    }

    #[test]
    fn a_guest_that_waited_and_hardly_ran_is_starved() {
        let limits = Limits { deadline: Duration::from_secs(1), ..Limits::default() };
        for (waited, cpu, kind) in [
            (0, 0, FaultKind::Deadline),
            (900, 50, FaultKind::Starved),
            (870, 130, FaultKind::Deadline),
            (400, 50, FaultKind::Deadline),
        ] {
            let mut meter = Meter::default();
            meter.waited = Duration::from_millis(waited);
            meter.cpu = Duration::from_millis(cpu);
            assert_eq!(
                explain(DeadlinePassed.into(), &limits, &meter, None).kind,
                kind,
                "{meter:?}"
            );
        }
    }

    #[test]
    fn sizes_are_formatted_as_in_the_configuration() {
        assert_eq!(format_size(64 << 20), "64MiB");
        assert_eq!(format_size(1536), "1536 bytes");
        assert_eq!(format_size(4096), "4KiB");
        assert_eq!(format_size(0), "0 bytes");
    }
}
