/** Long-lived programs in network namespaces that serve requests. A process per request is a hundred times slower. */
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { createInterface } from 'node:readline';

/** Calls the program's function `answer`. */
const listening = `
require('node:readline').createInterface(process.stdin).on('close', () => process.exit()).on('line', async (line) => {
  const [id, question] = JSON.parse(line);
  console.log(JSON.stringify([id, await answer(question)]));
});`;

export class Program {
  readonly #child;
  readonly #responses = new EventEmitter().setMaxListeners(0);
  #requests = 0;

  /** `source` declares `answer`, and prints nothing. */
  constructor(netnsFile: string, source: string, ...args: string[]) {
    const command = [`--net=${netnsFile}`, process.execPath, '-e', source + listening, ...args];
    this.#child = spawn('nsenter', command, { stdio: ['pipe', 'pipe', 'inherit'] });
    createInterface(this.#child.stdout).on('line', (line) => this.#responses.emit(...(JSON.parse(line) as [string, unknown])));
    this.#child.once('close', () => {
      if (this.#responses.listenerCount('error') > 0) this.#responses.emit('error', new Error('the program has ended'));
    });
  }

  /** Requests may complete out of order. */
  async request<T>(request: unknown): Promise<T> {
    const id = String(++this.#requests);
    const responded = once(this.#responses, id);
    this.#child.stdin.write(`${JSON.stringify([id, request])}\n`);
    return (await responded)[0] as T;
  }

  async end(): Promise<void> {
    const { exitCode, signalCode } = this.#child;
    if (exitCode !== null || signalCode !== null) return;
    this.#child.kill('SIGKILL');
    await once(this.#child, 'exit');
  }
}

const speaker = `
const [name, ...ports] = process.argv.slice(1);
const [net, dgram] = [require('node:net'), require('node:dgram')];
const greeting = (address) => name + ' ' + address.replace('::ffff:', '');
const listens = Promise.all(ports.map(Number).flatMap((port) => [
  new Promise((done) => net.createServer((socket) => socket.on('error', () => {}).end(greeting(socket.remoteAddress))).listen(port, done)),
  new Promise((done) => {
    const socket = dgram.createSocket('udp4').on('message', (_, from) => socket.send(greeting(from.address), from.port, from.address));
    socket.bind(port, done);
  }),
]));
const connect = ({ host, port, timeoutMs }) => new Promise((resolve) => {
  let text = '';
  const socket = net.connect({ host, port }).setTimeout(timeoutMs, () => socket.destroy(new Error('silence')));
  socket.on('data', (data) => { text += data; }).on('error', (error) => resolve(error.code ?? error.message)).on('end', () => resolve(text));
});
const send = ({ host, port, timeoutMs }) => new Promise((resolve) => {
  const socket = dgram.createSocket(host.includes(':') ? 'udp6' : 'udp4');
  let isOpen = true;
  const end = (text) => { if (isOpen) socket.close(); isOpen = false; resolve(text); };
  setTimeout(end, timeoutMs, 'silence');
  socket.on('message', (text) => end(String(text))).on('error', (error) => end(error.code)).connect(port, host, () => socket.send('?'));
});
const answer = async (question) => {
  await listens;
  const found = [];
  for (let turn = 0; turn < question.count; turn++) found.push(await (question.udp ? send : connect)(question));
  return found;
};`;

/** A client in each namespace. Where it has ports it is also a server that responds with its name and the client's address. */
export class EchoPeers {
  readonly #programs = new Map<string, Program>();

  /** Resolves when it listens on these ports, by TCP and UDP. */
  async add(netnsFile: string, name: string, ...ports: number[]): Promise<void> {
    this.#programs.set(netnsFile, new Program(netnsFile, speaker, name, ...ports.map(String)));
    await this.request(netnsFile, '', 0, { count: 0 });
  }

  /** The result of each sequential connection or datagram from there: the response, or the error. */
  async request(
    netnsFile: string,
    host: string,
    port: number,
    { count = 1, timeoutMs = 30_000, udp = false } = {},
  ): Promise<string[]> {
    if (!this.#programs.has(netnsFile)) this.#programs.set(netnsFile, new Program(netnsFile, speaker, ''));
    return this.#programs.get(netnsFile)!.request({ host, port, count, timeoutMs, udp });
  }

  async end(): Promise<void> {
    await Promise.all([...this.#programs.values()].map((program) => program.end()));
  }
}
