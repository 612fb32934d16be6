# See ../pause.ts. In C: signal(SIGCHLD, SIG_IGN); for (;;) pause();
.intel_syntax noprefix

start:
        mov eax, 13                     # rt_sigaction
        mov edi, SIGCHLD
        mov esi, offset CODE_ADDRESS + action - start
        xor edx, edx
        mov r10d, 8                     # the bytes of a signal set
        syscall
sleep:
        mov eax, 34                     # pause
        syscall
        jmp sleep

        .zero 3
action:
        .quad 1, 0, 0, 0                # struct sigaction, with SIG_IGN
