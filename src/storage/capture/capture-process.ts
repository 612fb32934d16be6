/**
 * Runs one capture in a separate process, so that a hung disk or network file system cannot block the agent. The request comes
 * over IPC, since it may hold credentials.
 */
import { once } from 'node:events';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { ImageFile } from './image-file.ts';
import { type CaptureRequest, type CaptureResult, runTask } from './tasks.ts';

export interface CaptureProgress {
  /** The index of the source. */
  volume: number;
  doneBytes: number;
  totalBytes: number;
}

export interface CaptureMessage {
  progress?: CaptureProgress;
  /** The error after which a request to the backup target is repeated. */
  retry?: string;
  /** The parent responds to `take` when the turn begins. */
  turn?: 'take' | 'end';
  result?: CaptureResult;
  error?: string;
  code?: string;
}

/** Each report becomes a write to the API. */
const progressEveryMs = 5_000;
const reportedMs = { progress: 0, retry: 0 };

function report(type: keyof typeof reportedMs, message: CaptureMessage): void {
  if (performance.now() - reportedMs[type] < progressEveryMs) return;
  reportedMs[type] = performance.now();
  process.send?.(message);
}

async function takeTurn(): Promise<Disposable> {
  const send = (turn: CaptureMessage['turn']) => process.send?.({ turn });
  send('take');
  await once(process, 'message');
  return { [Symbol.dispose]: () => send('end') };
}

async function respond(request: CaptureRequest): Promise<CaptureMessage> {
  try {
    const result = await runTask(
      request,
      (volume, doneBytes, totalBytes) => report('progress', { progress: { volume, doneBytes, totalBytes } }),
      (error) => report('retry', { retry: errorMessage(error) }),
      request.takesTurns && takeTurn,
    );
    const usage = { readBytes: ImageFile.bytesRead, memoryBytes: process.resourceUsage().maxRSS * 1_024 };
    return { result: { ...result, usage } };
  } catch (error) {
    return { error: errorCode(error) === 'ENOSPC' ? 'the disk is full' : errorMessage(error), code: errorCode(error) };
  }
}

/** `process.exit` waits for other threads, and has been seen to hang on a V8 worker. Hung I/O would block it, too. */
const end = () => process.kill(process.pid, 'SIGKILL');

// The next agent starts its own backup.
process.on('disconnect', end);
process.once('message', async (request: CaptureRequest) => process.send?.(await respond(request), end));
