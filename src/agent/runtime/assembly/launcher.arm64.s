// See ../start-program.ts. With GATE it waits for input first; without, it decodes its arguments and variables.

.ifdef GATE
        mov x0, 0
        sub x1, sp, 16
        mov x2, 1
        mov x8, 63                      // read
        svc 0
.endif

        ldr x19, [sp]                   // argc
        add x20, sp, 16                 // the next path
        add x21, x20, x19, lsl 3        // the variables
        mov x22, x20                    // the next string

.ifndef GATE
next_text:
        ldr x1, [x22], 8
        cbnz x1, decode
        cmp x22, x21                    // The variables follow the arguments.
        b.eq next_text
        mov x22, x20
.endif

find_arguments:                         // They follow the empty string.
        ldr x0, [x22], 8
        ldrb w0, [x0]
        cbnz w0, find_arguments

next_path:
        ldr x0, [x20], 8
        ldrb w1, [x0]
        cbz w1, fail
        mov x1, x22
        mov x2, x21
        mov x8, 221                     // execve
        svc 0
        b next_path

.ifndef GATE
decode:                                 // In place: % and two letters become a byte.
        mov x0, x1
next_byte:
        ldrb w2, [x1], 1
        cmp w2, '%'
        b.ne keep
        ldrb w2, [x1], 1
        ldrb w3, [x1], 1
        and w3, w3, 15
        orr w2, w3, w2, lsl 4
        strb w2, [x0], 1
        b next_byte
keep:
        strb w2, [x0], 1
        cbnz w2, next_byte
        b next_text
.endif

fail:
        mov x0, 2
        adr x1, message
        mov x2, message_bytes
        mov x8, 64                      // write
        svc 0
        mov x0, 127
        mov x8, 93                      // exit
        svc 0

message:
        .ascii "failed to execute the container's command\n"
message_bytes = . - message
