/**
 * Detects pauses of the whole host, as guests of a busy hypervisor have. Wakes every millisecond at the highest priority, and
 * prints the start and end of each gap in Unix milliseconds.
 */
import { setPriority } from 'node:os';

/** Other processes cause shorter delays. */
const lateMs = 8;

setPriority(-20);
// Ends with the parent process, which may be killed.
process.stdin.once('close', () => process.exit()).resume();
let beforeMs = performance.now();
setInterval(() => {
  const nowMs = performance.now();
  if (nowMs - beforeMs > lateMs) console.log(`${performance.timeOrigin + beforeMs} ${performance.timeOrigin + nowMs}`);
  beforeMs = nowMs;
}, 1);
