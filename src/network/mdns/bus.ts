/** A minimal system D-Bus client (D-Bus Specification 0.43) for avahi. Supports strings, paths and 32-bit integers. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { KontikiError } from '../../lib/errors.ts';

type Value = string | number;

export interface BusCall {
  destination: string;
  path: string;
  interface: string;
  member: string;
  /** One letter per value: s, o, u or i. */
  signature?: string;
  values?: readonly Value[];
}

interface Message {
  type: number;
  path: string;
  member: string;
  /** The name of the error, if it is one. */
  error: string;
  replyTo: number;
  values: Value[];
}

const types = { call: 1, answer: 2, error: 3, signal: 4 };
/** Header field codes. */
const fields = { path: 1, interface: 2, member: 3, error: 4, replyTo: 5, destination: 6, signature: 8 };
const headBytes = 16;
const messageBytesMax = 1 << 20;
const answerMsMax = 5_000;

const bus = { destination: 'org.freedesktop.DBus', path: '/org/freedesktop/DBus', interface: 'org.freedesktop.DBus' };

export class Bus {
  readonly #socket: Socket;
  readonly #waiting = new Map<number, PromiseWithResolvers<Value[]>>();
  #serial = 0;
  #unread = Buffer.alloc(0);
  onSignal: (path: string, member: string, values: Value[]) => void = () => {};

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Rejects if there is no bus at this socket, or it denies access. */
  static async connect(path: string, onClose: () => void): Promise<Bus> {
    const socket = connect(path);
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(answerMsMax) });
      const user = Buffer.from(String(process.getuid?.() ?? 0)).toString('hex');
      socket.write(`\0AUTH EXTERNAL ${user}\r\n`);
      const [reply] = (await once(socket, 'data', { signal: AbortSignal.timeout(answerMsMax) })) as [Buffer];
      if (!reply.toString().startsWith('OK '))
        throw new KontikiError('BusRefused', `D-Bus authentication failed: ${reply.toString().trim()}`);
      socket.write('BEGIN\r\n');
    } catch (error) {
      socket.destroy();
      throw error;
    }
    const made = new Bus(socket);
    socket.on('data', (bytes: Buffer) => made.#take(bytes));
    socket.on('error', () => socket.destroy());
    socket.on('close', () => {
      for (const { reject } of made.#waiting.values()) reject(new KontikiError('BusClosed', 'the D-Bus connection was closed'));
      made.#waiting.clear();
      onClose();
    });
    await made.call({ ...bus, member: 'Hello' });
    return made;
  }

  /** A call to the bus itself. */
  request(member: string, ...values: string[]): Promise<Value[]> {
    return this.call({ ...bus, member, signature: 's'.repeat(values.length), values });
  }

  /** Rejects with KontikiError 'BusCall', with the name of the `error` in its fields if there was an answer. */
  async call(call: BusCall): Promise<Value[]> {
    if (this.#socket.destroyed) throw new KontikiError('BusClosed', 'the D-Bus connection was closed');
    const answer = Promise.withResolvers<Value[]>();
    const serial = ++this.#serial;
    this.#waiting.set(serial, answer);
    this.#socket.write(encodeCall(call, serial));
    const timer = setTimeout(
      () => answer.reject(new KontikiError('BusCall', `D-Bus call ${call.member} timed out`)),
      answerMsMax,
    );
    try {
      return await answer.promise;
    } finally {
      clearTimeout(timer);
      this.#waiting.delete(serial);
    }
  }

  close(): void {
    this.#socket.destroy();
  }

  #take(bytes: Buffer): void {
    this.#unread = Buffer.concat([this.#unread, bytes]);
    for (;;) {
      const size = sizeOf(this.#unread);
      if (size === undefined || this.#unread.length < size) return;
      // Local programs use the host's byte order.
      if (size > messageBytesMax || this.#unread[0] !== 0x6c) return void this.#socket.destroy();
      this.#receive(decodeMessage(this.#unread.subarray(0, size)));
      this.#unread = this.#unread.subarray(size);
    }
  }

  #receive({ type, path, member, error, replyTo, values }: Message): void {
    const waiting = this.#waiting.get(replyTo);
    if (type === types.signal) this.onSignal(path, member, values);
    else if (type === types.answer) waiting?.resolve(values);
    else if (type === types.error) waiting?.reject(new KontikiError('BusCall', values.join(' ') || error, { error }));
  }
}

const aligned = (at: number, to: number) => Math.ceil(at / to) * to;

/** Writes values in sequence, each aligned to its size. */
class Writer {
  #bytes = Buffer.alloc(0);

  get bytes(): Buffer {
    return this.#bytes;
  }

  align(to: number): this {
    return this.#add(Buffer.alloc(aligned(this.#bytes.length, to) - this.#bytes.length));
  }

  byte(value: number): this {
    return this.#add(Buffer.from([value]));
  }

  number(value: number): this {
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32LE(value >>> 0);
    return this.align(4).#add(bytes);
  }

  signature(text: string): this {
    return this.byte(text.length).#add(Buffer.from(`${text}\0`));
  }

  value(type: string, value: Value): this {
    if (typeof value === 'number') return this.number(value);
    if (type === 'g') return this.signature(value);
    return this.number(Buffer.byteLength(value)).#add(Buffer.from(`${value}\0`));
  }

  #add(bytes: Buffer): this {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    return this;
  }
}

function encodeCall(call: BusCall, serial: number): Buffer {
  const { signature = '', values = [] } = call;
  const body = new Writer();
  for (const [at, value] of values.entries()) body.value(signature[at] ?? 's', value);
  const head = new Writer();
  const given: [number, string, string | undefined][] = [
    [fields.path, 'o', call.path],
    [fields.interface, 's', call.interface],
    [fields.member, 's', call.member],
    [fields.destination, 's', call.destination],
    [fields.signature, 'g', signature || undefined],
  ];
  for (const [field, type, value] of given) {
    if (value !== undefined) head.align(8).byte(field).signature(type).value(type, value);
  }
  const version = 1;
  const start = new Writer().byte(0x6c).byte(types.call).byte(0).byte(version);
  start.number(body.bytes.length).number(serial).number(head.bytes.length);
  const size = headBytes + head.bytes.length;
  return Buffer.concat([start.bytes, head.bytes, Buffer.alloc(aligned(size, 8) - size), body.bytes]);
}

/** Undefined: more bytes are needed to know it. */
function sizeOf(bytes: Buffer): number | undefined {
  if (bytes.length < headBytes) return undefined;
  return aligned(headBytes + bytes.readUInt32LE(12), 8) + bytes.readUInt32LE(4);
}

/** Values of other types end the list. */
function decodeMessage(bytes: Buffer): Message {
  let at = headBytes;
  const number = () => {
    at = aligned(at, 4) + 4;
    return bytes.readUInt32LE(at - 4);
  };
  const text = (length: number) => {
    at += length + 1;
    return bytes.toString('utf8', at - length - 1, at - 1);
  };
  const read = (type: string): Value | undefined => {
    if (type === 's' || type === 'o') return text(number());
    if (type === 'g') return text(bytes[at++]!);
    return 'uib'.includes(type) ? number() : undefined;
  };
  const found = new Map<number, Value | undefined>();
  const end = headBytes + bytes.readUInt32LE(12);
  while (at < end) {
    at = aligned(at, 8);
    const field = bytes[at++]!;
    found.set(field, read(text(bytes[at++]!)));
  }
  at = aligned(end, 8);
  const values: Value[] = [];
  for (const type of String(found.get(fields.signature) ?? '')) {
    const value = read(type);
    if (value === undefined) break;
    values.push(value);
  }
  const textOf = (field: number) => String(found.get(field) ?? '');
  const replyTo = Number(found.get(fields.replyTo) ?? 0);
  const [path, member, error] = [fields.path, fields.member, fields.error].map(textOf) as [string, string, string];
  return { type: bytes[1]!, path, member, error, replyTo, values };
}
