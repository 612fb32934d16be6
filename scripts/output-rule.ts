/** Commands print through src/cli/terminal/streams.ts, which escapes control characters. */

/** Files that use the process's streams themselves, grouped by why they may. */
const rawWriters = [
  // They escape, and add only their own control characters.
  ...['src/cli/terminal/streams.ts', 'src/cli/terminal/progress.ts', 'src/cli/terminal/confirmation.ts'],
  'src/cli/monitoring/log-commands.ts',
  // They only observe the streams.
  ...['src/cli/terminal/closed-pipe.ts', 'src/cli/client/local-cluster.ts'],
  // They pass on the output of the container that the user has named, as kubectl does.
  ...['src/cli/client/container-session.ts', 'src/cli/compose/logs.ts', 'src/cli/compose/run.ts'],
  'src/cli/monitoring/deleted-pod-logs.ts',
  // It writes archives, and never to a terminal.
  'src/lib/files/output.ts',
  // It writes a fixed prompt.
  'src/cluster/membership/linux/token-file.ts',
  // Helper processes, which answer their parent.
  ...['src/cluster/backup/linux/backup-process.ts', 'src/storage/capture/tasks.ts'],
];

const rawUses = [
  /\bprocess(\.std(out|err)\b(?!\.(isTTY|columns)\b)|\[)/,
  /\bstd(out|err)\b[^{};]*\} (from 'node:process'|= process;)/,
  /\bconsole\.(log|info|warn|error|debug|dir|table|trace)\(|\bwrite(File)?Sync\([12],/,
];

export const bypassesEscaping = (file: string, text: string): boolean =>
  !rawWriters.includes(file) && rawUses.some((pattern) => pattern.test(text));
