/**
 * `inspect.ts heaps|seed|level PROGRAM PID ROLE`, in a node's network namespace. For each thread, prints its heap and buffers after
 * garbage collection, seeds its structures, or prints their levels.
 */
import { once } from 'node:events';
import { until } from '../../support/until.ts';
import { type Program, type Structure, structuresOf } from './structures.ts';

export type Mode = 'heaps' | 'seed' | 'level';

/** In bytes. */
export interface Heap {
  heap: number;
  buffers: number;
}

interface RemoteObject {
  value: unknown;
  objectId: string;
}

interface Message {
  id?: number;
  method?: string;
  result: { result: RemoteObject; objects: RemoteObject; exceptionDetails?: object };
  params: { sessionId: string; message: string; workerInfo: { title: string } };
}

/** Runs in the measured thread. Compiled code comes and goes with the optimizer. */
function usage(): Heap {
  const v8 = process.getBuiltinModule('v8');
  const data = v8.getHeapSpaceStatistics().filter((space) => !/code|trusted/.test(space.space_name));
  return { heap: data.reduce((sum, space) => sum + space.space_used_size, 0), buffers: v8.getHeapStatistics().external_memory };
}

class Inspector {
  /** The session of each thread, by its name. */
  readonly threads = new Map<string, string | undefined>([['main', undefined]]);
  readonly #socket: WebSocket;
  readonly #calls: ((result: Message['result']) => void)[] = [];

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.addEventListener('message', ({ data }) => this.#receive(data));
  }

  call(method: string, params: object, sessionId?: string): Promise<Message['result']> {
    return new Promise((resolve) => {
      const message = JSON.stringify({ id: this.#calls.push(resolve), method, params });
      if (sessionId) void this.call('NodeWorker.sendMessageToWorker', { sessionId, message });
      else this.#socket.send(message);
    });
  }

  /** In REPL mode, code outside of blocks and functions may read private fields. */
  async evaluate(expression: string, sessionId?: string): Promise<unknown> {
    const params = { expression, replMode: true, returnByValue: true };
    const { result, exceptionDetails } = await this.call('Runtime.evaluate', params, sessionId);
    if (exceptionDetails) throw new Error(`${expression}: ${JSON.stringify(exceptionDetails)}`);
    return result.value;
  }

  #receive(text: string): void {
    const { id, method, params, result } = JSON.parse(text) as Message;
    if (id) this.#calls[id - 1]!(result);
    if (method === 'NodeWorker.receivedMessageFromWorker') this.#receive(params.message);
    if (method === 'NodeWorker.attachedToWorker') this.threads.set(params.workerInfo.title.split(' ').at(-1)!, params.sessionId);
  }
}

async function inspectorUrl(): Promise<string | undefined> {
  try {
    const response = await fetch('http://127.0.0.1:9229/json', { headers: { connection: 'close' } });
    return ((await response.json()) as { webSocketDebuggerUrl: string }[])[0]?.webSocketDebuggerUrl;
  } catch {
    // No inspector listens.
    return undefined;
  }
}

async function heapOf(inspector: Inspector, sessionId?: string): Promise<unknown> {
  await inspector.call('HeapProfiler.collectGarbage', {}, sessionId);
  return inspector.evaluate(`(${usage})()`, sessionId);
}

/** Runs in the measured thread, on all its objects. The bundler may put an underscore before a class's name. */
function keepInstances(this: object[], classNames: string[]): void {
  const nameOf = (object: object) => Object.getPrototypeOf(object)?.constructor?.name?.replace(/^_/, '');
  const wanted = this.filter((object) => classNames.includes(nameOf(object)));
  Object.assign(globalThis, { agingInstances: Object.groupBy(wanted, nameOf) });
}

/** Evaluates one expression of each structure on each of its instances. Returns the results by the structure's name. */
async function visit(inspector: Inspector, structures: Structure[], expression: 'seed' | 'level', sessionId?: string) {
  const wanted = structures.filter((structure) => structure[expression]);
  const call = (method: string, params: object) => inspector.call(method, params, sessionId);
  const { result } = await call('Runtime.evaluate', { expression: 'Object.prototype' });
  const { objects } = await call('Runtime.queryObjects', { prototypeObjectId: result.objectId });
  await call('Runtime.callFunctionOn', {
    objectId: objects.objectId,
    functionDeclaration: String(keepInstances),
    arguments: [{ value: wanted.map(({ className }) => className) }],
  });
  await call('Runtime.releaseObject', { objectId: objects.objectId });

  const results: Record<string, unknown> = {};
  for (const { name, className, where = 'true', [expression]: code } of wanted) {
    const each = `var found = []; for (var it of agingInstances.${className} ?? []) if (${where}) found.push(${code}); found`;
    results[name] = await inspector.evaluate(each, sessionId);
  }
  await inspector.evaluate('it = agingInstances = undefined', sessionId);
  return results;
}

const [mode, program, pid, role] = process.argv.slice(2) as [Mode, Program, string, string];
process.kill(Number(pid), 'SIGUSR1');
const socket = new WebSocket(await until('the inspector listens', inspectorUrl));
await once(socket, 'open');
const inspector = new Inspector(socket);
await inspector.call('NodeWorker.enable', { waitForDebuggerOnStart: false });

const threads: Record<string, unknown> = {};
for (const [name, sessionId] of inspector.threads) {
  if (mode === 'heaps') threads[name] = await heapOf(inspector, sessionId);
  else threads[name] = await visit(inspector, structuresOf(program, role === 'leader'), mode, sessionId);
}
console.log(JSON.stringify(threads));

// The next process needs the port.
void inspector.call('Runtime.evaluate', { expression: `setImmediate(process.getBuiltinModule('inspector').close)` });
await until('the inspector is closed', async () => !(await inspectorUrl()));
