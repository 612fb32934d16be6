# See ../start-program.ts. With GATE it waits for input first; without, it decodes its arguments and variables.
.intel_syntax noprefix

.ifdef GATE
        xor edi, edi
        lea rsi, [rsp - 8]
        mov edx, 1
        xor eax, eax                    # read
        syscall
.endif

        mov rbx, [rsp]                  # argc
        lea rbp, [rsp + 16]             # the next path
        lea r12, [rsp + rbx * 8 + 16]   # the variables
        mov r13, rbp                    # the next string

.ifndef GATE
next_text:
        mov rsi, [r13]
        add r13, 8
        test rsi, rsi
        jnz decode
        cmp r13, r12                    # The variables follow the arguments.
        je next_text
        mov r13, rbp
.endif

find_arguments:                         # They follow the empty string.
        mov rax, [r13]
        add r13, 8
        cmp byte ptr [rax], 0
        jne find_arguments

next_path:
        mov rdi, [rbp]
        add rbp, 8
        cmp byte ptr [rdi], 0
        je fail
        mov rsi, r13
        mov rdx, r12
        mov eax, 59                     # execve
        syscall
        jmp next_path

.ifndef GATE
decode:                                 # In place: % and two letters become a byte.
        mov rdi, rsi
next_byte:
        lodsb
        cmp al, '%'
        jne keep
        lodsw
        shl al, 4
        and ah, 15
        or al, ah
        stosb
        jmp next_byte
keep:
        stosb
        test al, al
        jnz next_byte
        jmp next_text
.endif

fail:
        mov edi, 2
        lea rsi, [rip + message]
        mov edx, offset message_bytes
        mov eax, 1                      # write
        syscall
        mov edi, 127
        mov eax, 60                     # exit
        syscall

message:
        .ascii "failed to execute the container's command\n"
message_bytes = . - message
