/**
 * The protocol between the agent and its executor process (executor.pl), on that process's standard input and output. A message is a list
 * of byte strings that perl's `unpack` can read: its length, then each string with its length. Every request has its own id.
 */
import { constants } from 'node:os';

export interface RunRequest {
  kind: 'run';
  id: number;
  command: string;
  args: readonly string[];
  stdin?: string | Uint8Array | undefined;
  env?: Record<string, string> | undefined;
  cwd?: string | undefined;
  timeoutMs: number;
}

export interface DetachRequest {
  kind: 'detach';
  id: number;
  command: string;
  args: readonly string[];
  env?: Record<string, string> | undefined;
  cwd?: string | undefined;
  syncPipe: boolean;
}

/** Ends the command of an earlier request: SIGTERM, then SIGKILL, to its process group. The command's reply still follows. */
export interface KillRequest {
  kind: 'kill';
  id: number;
}

/** Requests a `pong`. */
export interface PingRequest {
  kind: 'ping';
  id: number;
}

export type ExecutorRequest = RunRequest | DetachRequest | KillRequest | PingRequest;

export type ExecutorReply =
  /** The process group to end if the executor itself is lost. */
  | { kind: 'started'; id: number; pid: number }
  | { kind: 'ended'; id: number; exitCode: number; signal: string | undefined; stdout: string; stderr: string; timedOut: boolean }
  | { kind: 'detached'; id: number; pid: number; line: string }
  | { kind: 'pong'; id: number }
  /** The command could not be started. */
  | { kind: 'failed'; id: number; message: string };

const lengthBytes = 4;

export function encodeRequest(request: ExecutorRequest): Buffer {
  const { kind, id } = request;
  if (kind === 'kill' || kind === 'ping') return listOf([kind, String(id)]);
  const { command, args, cwd = '', env = {} } = request;
  const own = kind === 'run' ? [String(request.timeoutMs), request.stdin ?? ''] : [request.syncPipe ? '1' : ''];
  const variables = listOf(Object.entries(env).flat()).subarray(lengthBytes);
  return listOf([kind, String(id), ...own, cwd, variables, command, ...args]);
}

/** One buffer for all strings, since messages consist of many short ones. */
export function listOf(parts: readonly (string | Uint8Array)[]): Buffer {
  const sizes = parts.map((part) => (typeof part === 'string' ? Buffer.byteLength(part) : part.length));
  const message = Buffer.allocUnsafe(sizes.reduce((sum, size) => sum + lengthBytes + size, lengthBytes));
  let at = message.writeUInt32BE(message.length - lengthBytes);
  parts.forEach((part, index) => {
    at = message.writeUInt32BE(sizes[index]!, at);
    if (typeof part === 'string') message.write(part, at);
    else message.set(part, at);
    at += sizes[index]!;
  });
  return message;
}

/** `message`: the content of a frame. */
export function partsOf(message: Buffer): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = 0; at < message.length;) {
    const start = at + lengthBytes;
    at = start + message.readUInt32BE(at);
    parts.push(message.subarray(start, at));
  }
  return parts;
}

export function replyOf(message: Buffer): ExecutorReply {
  const [kind, idText, ...rest] = partsOf(message).map(String) as [ExecutorReply['kind'], string, ...string[]];
  const id = Number(idText);
  const [first = '', second = '', third = '', stdout = '', stderr = ''] = rest;
  switch (kind) {
    case 'started':
      return { kind, id, pid: Number(first) };
    case 'detached':
      return { kind, id, pid: Number(first), line: second };
    case 'pong':
      return { kind, id };
    case 'failed':
      return { kind, id, message: first };
    case 'ended':
      return {
        kind,
        id,
        exitCode: Number(first),
        signal: signalNames.get(Number(second)),
        timedOut: third === '1',
        stdout,
        stderr,
      };
  }
}

const signalNames = new Map(Object.entries(constants.signals).map(([name, number]) => [number as number, name]));
