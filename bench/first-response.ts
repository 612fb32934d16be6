/**
 * Polls pods over HTTP from a node's network namespace. `request(ip)` resolves with the wall time of the first response. One process
 * makes all requests, so that no sample includes its startup.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const port = 8080;
const againMs = 2;
/** A response is detected late by at most a quarter of the elapsed time. */
const againFactor = 1.25;
const silenceMsMax = 1_000;
const here = fileURLToPath(import.meta.url);

export class FirstResponse {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<string, (wallMs: number) => void>();

  constructor(netnsFile: string) {
    const flags = ['--disable-warning=ExperimentalWarning', here];
    this.#child = spawn('nsenter', [`--net=${netnsFile}`, process.execPath, ...flags], { stdio: ['pipe', 'pipe', 'inherit'] });
    createInterface({ input: this.#child.stdout! }).on('line', (line) => {
      const [ip = '', wallMs] = line.split(' ');
      this.#waiting.get(ip)?.(Number(wallMs));
      this.#waiting.delete(ip);
    });
  }

  request(ip: string): Promise<number> {
    return new Promise((resolve) => {
      this.#waiting.set(ip, resolve);
      this.#child.stdin!.write(`${ip}\n`);
    });
  }

  close(): void {
    this.#child.stdin!.end();
  }
}

/** Backs off, because client and server share the CPUs. */
function request(ip: string, waitMs = againMs): void {
  let responded = false;
  const socket = connect({ host: ip, port, timeout: silenceMsMax }, () => socket.write('GET / HTTP/1.0\r\n\r\n'));
  socket.once('data', () => {
    responded = true;
    console.log(`${ip} ${performance.timeOrigin + performance.now()}`);
    socket.destroy();
  });
  socket.on('timeout', () => socket.destroy());
  // 'close' follows, as it does when the server disconnects without a response.
  socket.on('error', () => {});
  socket.on('close', () => {
    if (!responded) setTimeout(() => request(ip, waitMs * againFactor), waitMs);
  });
}

if (process.argv[1] === here) {
  const input = createInterface({ input: process.stdin });
  input.on('line', (ip) => request(ip));
  input.on('close', () => process.exit(0));
}
