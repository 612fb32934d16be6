/**
 * The exit codes of the trial container's program (assembly/trial.*.s), which must be the first process of a PID namespace. It does
 * what most programs do, and exits at the first EPERM or EACCES. Other errors, such as a full disk, say nothing about the host.
 */
export const denials = {
  write: { exitCode: 81, action: 'write a file' },
  fork: { exitCode: 82, action: 'start a child process' },
  inspect: { exitCode: 83, action: "read each other's entries in /proc" },
  signal: { exitCode: 84, action: 'signal each other' },
};
