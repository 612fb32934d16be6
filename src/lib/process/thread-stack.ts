/**
 * Captures the stack of an unresponsive thread. V8's inspector can interrupt JavaScript anywhere, even in an endless loop. No
 * port is opened, and the thread resumes afterwards.
 */
import { Session } from 'node:inspector';
import type { Clock } from '../time/clock.ts';
import { sourceLine } from './source-lines.ts';

export interface ThreadStack {
  /** The thread is paused in a debugger, not hung. The other fields are then unknown. */
  debugged: boolean;
  /** `function file:line`, innermost first. */
  stack: string[];
  /** The result of the function that the thread has passed to `describeWork`. */
  note: unknown;
}

interface Message {
  id?: number;
  method?: string;
  params?: { scriptId?: string; url?: string; callFrames?: CallFrame[]; sessionId?: string; message?: string };
  result?: { result?: { value?: unknown } };
}
interface CallFrame {
  functionName: string;
  location: { scriptId: string; lineNumber: number; columnNumber?: number };
}
interface Line {
  send(id: number, method: string, params?: object): void;
  close(): void;
}

/** Long enough for a busy host. A thread inside a system call cannot be interrupted. */
const captureTimeoutMs = 5_000;
const framesMax = 30;
const noteName = 'kontikiNote';
const ids = { enable: 1, pause: 2, evaluate: 3, resume: 4 };

/** `note` briefly describes this thread's current work. It is called in the middle of that work. */
export function describeWork(note: () => unknown): void {
  Object.assign(globalThis, { [noteName]: note });
}

/** Called by a worker thread. Undefined when the main thread cannot be interrupted. */
export function mainThreadStack(clock: Clock): Promise<ThreadStack | undefined> {
  return captureStack(clock, (receive) => {
    const session = new Session();
    session.connectToMainThread();
    session.on('inspectorNotification', (message) => receive(message as Message));
    return {
      send: (id, method, params) =>
        session.post(method, params, (_error: Error | null, result?: object) => receive({ id, result: result ?? {} })),
      close: () => session.disconnect(),
    };
  });
}

/** Called by the main thread. Undefined when the worker thread cannot be interrupted. */
export function workerStack(threadId: number, clock: Clock): Promise<ThreadStack | undefined> {
  return captureStack(clock, (receive) => {
    const session = new Session();
    session.connect();
    let sessionId: string | undefined;
    const early: string[] = [];
    const pass = (message: string) => session.post('NodeWorker.sendMessageToWorker', { sessionId, message });
    session.on('NodeWorker.attachedToWorker', ({ params }) => {
      // `workerId` is not the thread's id, but a number of the inspector's own.
      if (!params.workerInfo.title.startsWith(`[worker ${threadId}]`)) return;
      sessionId = params.sessionId;
      for (const message of early.splice(0)) pass(message);
    });
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      if (params.sessionId === sessionId) receive(JSON.parse(params.message) as Message);
    });
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false });
    return {
      send(id, method, params = {}) {
        const message = JSON.stringify({ id, method, params });
        if (sessionId === undefined) early.push(message);
        else pass(message);
      },
      close: () => session.disconnect(),
    };
  });
}

async function captureStack(
  clock: Clock,
  connect: (receive: (message: Message) => void) => Line,
): Promise<ThreadStack | undefined> {
  const done = Promise.withResolvers<void>();
  const files = new Map<string, string>();
  let found: ThreadStack | undefined;
  let requested = false;
  const line = connect(({ id, method, params = {}, result }) => {
    if (method === 'Debugger.scriptParsed') files.set(params.scriptId ?? '', params.url ?? '');
    else if (method === 'Debugger.paused' && !found) {
      const frames = (params.callFrames ?? []).slice(0, framesMax);
      const stack = frames.map(({ functionName, location: { scriptId, lineNumber, columnNumber = 0 } }) => {
        const file = files.get(scriptId) ?? '';
        return `${functionName || '(anonymous)'} ${sourceLine(file, lineNumber + 1, columnNumber + 1) ?? `${file}:${lineNumber + 1}`}`;
      });
      found = { debugged: !requested, stack, note: undefined };
      if (found.debugged) return done.resolve();
      const expression = `globalThis.${noteName}?.()`;
      line.send(ids.evaluate, 'Runtime.evaluate', { expression, returnByValue: true, silent: true });
    } else if (id === ids.enable) {
      // If the thread was already paused, that notification has arrived before this response.
      requested = true;
      line.send(ids.pause, 'Debugger.pause');
    } else if (id === ids.evaluate && found) {
      found.note = result?.result?.value;
      done.resolve();
    }
  });
  const timer = clock.setTimer(captureTimeoutMs, done.resolve);
  try {
    line.send(ids.enable, 'Debugger.enable');
    await done.promise;
    return found;
  } finally {
    timer.cancel();
    if (found?.debugged === false) line.send(ids.resume, 'Debugger.resume');
    line.close();
  }
}
