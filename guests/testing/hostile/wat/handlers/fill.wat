;; Fills its memory forever, each time with one instruction that nothing can interrupt.
;; Tests insert this file into ../handler.wat. `handle` returns the address of its answer, in which zeros mean `ack`.
(core module $guest
  (memory (export "memory") 512)
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  (func (export "handle") (param $message i32) (result i32)
    (loop $forever
      (memory.fill (i32.const 65536) (i32.const 1) (i32.const 33488896))
      (br $forever))
    (unreachable))
  (func (export "post") (param $outcome i32)))
