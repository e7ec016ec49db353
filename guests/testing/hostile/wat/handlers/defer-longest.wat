;; Asks for a delay of 2^64 - 1 ms.
;; Tests insert this file into ../handler.wat. `handle` returns the address of its answer, in which zeros mean `ack`.
(core module $guest
  (memory (export "memory") 1)
  ;; The answer is at address 16, and starts with 8 zeros for `ok`. Then come case 1 (defer), `some`, and the delay.
  (data (i32.const 24) "\01\00\00\00\00\00\00\00" "\01\00\00\00\00\00\00\00" "\ff\ff\ff\ff\ff\ff\ff\ff")
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  (func (export "handle") (param $message i32) (result i32)
    (i32.const 16))
  (func (export "post") (param $outcome i32)))
