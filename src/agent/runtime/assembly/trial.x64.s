# See ../trial-program.ts. With ONLY_EXIT it is exit(0).
.intel_syntax noprefix

# Makes a system call, and exits with `denied` at EPERM or EACCES.
.macro attempt number, denied
        mov eax, \number
        syscall
        mov edi, \denied
        cmp eax, -EPERM
        je exit
        cmp eax, -EACCES
        je exit
.endm

.ifndef ONLY_EXIT
        xor edi, edi
        lea rsi, [rip + file]
        mov edx, O_CREAT | O_WRONLY
        mov r10d, 0600
        attempt 257, DENIED_write       # openat

        mov edi, eax
        mov edx, 1
        attempt 1, DENIED_write         # write

        mov edi, SIGCHLD
        xor esi, esi
        attempt 56, DENIED_fork         # clone
        test eax, eax
        jz child

        mov edi, eax
        mov esi, SIGWINCH               # The child ignores it.
        attempt 62, DENIED_signal       # kill

        mov edi, -1
        mov rsi, rsp
        xor edx, edx
        xor r10d, r10d
        mov eax, 61                     # wait4
        syscall
        movzx edi, byte ptr [rsp + 1]   # The child's exit code. Without a child it is the second byte of argc: 0.
        jmp exit

file:
        .asciz "/file"
environ:                                # Only a process that may inspect another can open this.
        .asciz "/proc/1/environ"

child:
        xor edi, edi
        lea rsi, [rip + environ]
        mov edx, O_RDONLY
        attempt 257, DENIED_inspect     # openat
.endif

        xor edi, edi
exit:
        mov eax, 231                    # exit_group
        syscall
