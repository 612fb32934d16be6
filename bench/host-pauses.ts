/**
 * Detects when the whole machine stood still, as guests of a busy host do. This process wakes up every millisecond with the
 * highest priority, and prints from when to when it could not, in milliseconds since 1970.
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
