;; Answers with the bytes of the message, for fuzzing. If byte 0 of the body is odd, bytes 4 to 7 are the address of the
;; answer. Otherwise the answer is at 4096. The bytes from 8 on are copied to 4096.
;; Tests insert this file into ../handler.wat. `handle` returns the address of its answer, in which zeros mean `ack`.
(core module $guest
  (memory (export "memory") 1)
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  (func (export "handle") (param $message i32) (result i32)
    (local $body i32) (local $length i32)
    (local.set $body (i32.load offset=72 (local.get $message)))
    (local.set $length (i32.load offset=76 (local.get $message)))
    (if (i32.lt_u (local.get $length) (i32.const 8))
      (then (return (i32.const 4096))))
    ;; Read the address first, because copying may overwrite the body.
    (if (i32.and (i32.load8_u (local.get $body)) (i32.const 1))
      (then (return (i32.load offset=4 (local.get $body)))))
    (memory.copy (i32.const 4096)
      (i32.add (local.get $body) (i32.const 8))
      (i32.sub (local.get $length) (i32.const 8)))
    (i32.const 4096))
  (func (export "post") (param $outcome i32)))
