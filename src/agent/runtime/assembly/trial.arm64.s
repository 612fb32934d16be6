// See ../trial-program.ts. With ONLY_EXIT it is exit(0).

// Makes a system call, and exits with `denied` at EPERM or EACCES.
.macro attempt number, denied
        mov x8, \number
        svc 0
        mov x9, \denied
        cmn x0, EPERM
        b.eq exit
        cmn x0, EACCES
        b.eq exit
.endm

.ifndef ONLY_EXIT
        mov x0, 0
        adr x1, file
        mov x2, O_CREAT | O_WRONLY
        mov x3, 0600
        attempt 56, DENIED_write        // openat

        mov x2, 1
        attempt 64, DENIED_write        // write

        mov x0, SIGCHLD
        mov x1, 0
        attempt 220, DENIED_fork        // clone
        cbz x0, child

        mov x1, SIGWINCH                // The child ignores it.
        attempt 129, DENIED_signal      // kill

        mov x0, -1
        mov x1, sp
        mov x2, 0
        mov x3, 0
        mov x8, 260                     // wait4
        svc 0
        ldrb w9, [sp, 1]                // The child's exit code. Without a child it is the second byte of argc: 0.
        b exit

file:
        .asciz "/file"
environ:                                // Only a process that may inspect another can open this.
        .asciz "/proc/1/environ"
        .balign 4, 0

child:
        mov x0, 0
        adr x1, environ
        mov x2, O_RDONLY
        attempt 56, DENIED_inspect      // openat
.endif

        mov x9, 0
exit:
        mov x0, x9
        mov x8, 94                      // exit_group
        svc 0
