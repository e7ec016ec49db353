;; Acknowledges every message. Tests replace the line `;; LAST CALL` with what it does in its last call.
;; Tests insert this file into ../handler.wat. `handle` returns the address of its answer, in which zeros mean `ack`.
(import "pumphouse:background/work@1.0.0" (instance $work
  (export "report-failure" (func (param "error" string)))))
(core module $shared_module
  (memory (export "memory") 1))
(core instance $shared (instantiate $shared_module))
(core func $report (canon lower (func $work "report-failure") (memory (core memory $shared "memory"))))

(core module $background
  (import "shared" "memory" (memory 1))
  (import "host" "report" (func $report (param i32 i32)))
  (func (export "run") (param $time_limit i32) (result i32)
    ;; LAST CALL
    (i32.const 16)))
(core instance $background (instantiate $background
  (with "shared" (instance $shared))
  (with "host" (instance (export "report" (func $report))))))
(func $run (param "time-limit" u32) (result (result (error string)))
  (canon lift (core func $background "run") (memory (core memory $shared "memory"))))
(instance $last_call (export "run" (func $run)))
(export "pumphouse:background/last-call@1.0.0" (instance $last_call))

(core module $guest
  (memory (export "memory") 1)
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  (func (export "handle") (param $message i32) (result i32)
    (i32.const 16))
  (func (export "post") (param $outcome i32)))
