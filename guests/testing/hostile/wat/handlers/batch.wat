;; Acknowledges a message that runs alone. Tests replace the line `;; ATTACK` with what it does with a batch.
;; Tests insert this file into ../handler.wat. `handle` returns the address of its answer, in which zeros mean `ack`.
(core module $batches
  (memory (export "memory") 1)
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  ;; Returns the address of `ok(outcomes)`.
  (func $answer (param $outcomes i32) (param $length i32) (result i32)
    (i32.store (i32.const 20) (local.get $outcomes))
    (i32.store (i32.const 24) (local.get $length))
    (i32.const 16))
  (func (export "handle-batch") (param $messages i32) (param $length i32) (result i32)
    (if (i32.eqz (local.get $length))
      (then (return (call $answer (i32.const 0) (i32.const 0)))))
    ;; ATTACK
    unreachable))
(core instance $batches (instantiate $batches))
(func $handle_batch (param "messages" (list $message)) (result (result (list $outcome) (error string)))
  (canon lift (core func $batches "handle-batch")
    (memory (core memory $batches "memory"))
    (realloc (core func $batches "realloc"))))
(instance $batch_handler
  (export "message" (type $message))
  (export "outcome" (type $outcome))
  (export "handle-batch" (func $handle_batch)))
(export "pumphouse:batch/batch-handler@1.0.0" (instance $batch_handler))

(core module $guest
  (memory (export "memory") 1)
  (func (export "realloc") (param i32 i32 i32 i32) (result i32)
    (i32.const 1024))
  (func (export "handle") (param $message i32) (result i32)
    (i32.const 16))
  (func (export "post") (param $outcome i32)))
