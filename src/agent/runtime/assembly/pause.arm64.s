// See ../pause.ts. In C: signal(SIGCHLD, SIG_IGN); for (;;) ppoll(NULL, 0, NULL, NULL);

        mov x8, 134                     // rt_sigaction
        mov x0, SIGCHLD
        adr x1, action
        mov x2, 0
        mov x3, 8                       // the bytes of a signal set
        svc 0
sleep:
        mov x8, 73                      // ppoll, since this architecture has no pause
        mov x0, 0
        mov x1, 0
        mov x2, 0
        mov x3, 0
        svc 0
        b sleep

        .balign 8, 0
action:
        .quad 1, 0, 0, 0                // struct sigaction, with SIG_IGN
