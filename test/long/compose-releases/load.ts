/** Sends steady requests to the published port of each node in turn, and judges every response. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import type { Response } from './client.ts';
import { parts, type Version } from './plan.ts';
import { publishedPort } from './project.ts';

const intervalMs = 100;
const requestsPerWrite = 7;

export class Load {
  peers = [1, 2, 3];
  /** Each part of a response must be that of one of these. */
  allowed: Partial<Version>[] = [];
  readonly acknowledged: number[] = [];
  readonly counts = { sent: 0, failedInFailover: 0 };
  readonly #succeeded: boolean[] = [];
  readonly #network: LabNetwork;
  readonly #client: ChildProcess;
  readonly #onViolation: (text: string) => void;
  readonly #waiting = new Map<number, (response: Response) => void>();
  readonly #open = new Set<Promise<void>>();
  #nextId = 0;
  #isFailover = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(labId: string, onViolation: (text: string) => void) {
    this.#network = new LabNetwork(labId);
    this.#onViolation = onViolation;

    const command = [`--net=${this.#network.bridgeFile}`, process.execPath, join(import.meta.dirname, 'client.ts')];
    this.#client = spawn('nsenter', command, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.#client.on('message', ({ id, response }: { id: number; response: Response }) => {
      this.#waiting.get(id)!(response);
      this.#waiting.delete(id);
    });
  }

  /** How many requests in a row, by their start, have succeeded up to the latest success. */
  get streak(): number {
    const latest = this.#succeeded.lastIndexOf(true);
    return latest - this.#succeeded.lastIndexOf(false, latest);
  }

  /** A request that is not judged. */
  request(path: string, peer = this.peers[0]!): Promise<Response> {
    const id = this.#nextId++;
    this.#client.send({ id, url: `http://${this.#network.peer(peer).address}:${publishedPort}${path}` });
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  start(): void {
    this.#timer = setInterval(() => {
      const request = this.#send().finally(() => this.#open.delete(request));
      this.#open.add(request);
    }, intervalMs);
  }

  /** Requests that start during `work` may fail, but still not reach a wrong version. */
  async duringFailover(work: () => Promise<void>): Promise<void> {
    this.#isFailover = true;
    await Promise.all(this.#open);
    await work();
    this.#isFailover = false;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#open);
    this.#client.kill();
  }

  async #send(): Promise<void> {
    const number = this.counts.sent++;
    const peer = this.peers[number % this.peers.length]!;
    const isWrite = number % requestsPerWrite === 0;
    const path = isWrite ? `/order/${number}` : '/';
    const title = `${path} on peer-${peer} at ${new Date().toISOString().slice(11, 23)}`;
    const [mayFail, allowedBefore] = [this.#isFailover, this.allowed];

    this.#succeeded[number] = false;
    const { status, body, version } = await this.request(path, peer);
    this.#succeeded[number] = status === 200;

    const allowed = [...allowedBefore, ...this.allowed];
    if (parts.some((part) => part in version && !allowed.some((one) => one[part] === version[part])))
      this.#onViolation(`${title} reached ${JSON.stringify(version)}`);

    if (status === 200) {
      if (isWrite) this.acknowledged.push(number);
    } else if (mayFail) this.counts.failedInFailover++;
    else this.#onViolation(`${title} failed: ${status} ${body.split('\r')[0]} ${JSON.stringify(version)}`);
  }
}
