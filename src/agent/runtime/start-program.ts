/**
 * The arguments of two launchers that run in any container: `start` (raw-text.ts) and `gate` (../cri/start-gate.ts) of executable.ts.
 * They are candidate paths, an empty string, and the program's arguments. A launcher executes the first path that works.
 */

/** The paths that the launchers try for a program, given the container's variables. */
export function candidatePaths(env: readonly string[], program: string): string[] {
  const path = env.find((line) => line.startsWith('PATH='))?.slice('PATH='.length) ?? '';
  return program.includes('/') ? [program] : path.split(':').map((dir) => `${dir || '.'}/${program}`);
}
