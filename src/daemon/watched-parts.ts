/** The threads and processes of this machine's daemon that are watched, and how long ago each last made progress. */
import { silenceMsMax, type WatchedPart } from '../lib/watchdog.ts';
import type { PeerThread } from '../peer/peer-thread-handle.ts';
import type { AgentProcess } from './agent/agent-process.ts';

export class WatchedParts {
  readonly #sources: (() => WatchedPart[])[];

  constructor(peer: PeerThread) {
    this.#sources = [() => [part('peer-thread', peer.silentMs)]];
  }

  addAgent(agent: AgentProcess): void {
    this.add(() => [part('agent', agent.silentMs), part('executor', agent.executorSilentMs)]);
  }

  /** `source` is asked each time somebody wants to know. */
  add(source: () => WatchedPart[]): void {
    this.#sources.push(source);
  }

  list(): WatchedPart[] {
    return this.#sources.flatMap((source) => source());
  }
}

const part = (name: string, ageMs: number): WatchedPart => ({ name, ageMs, ageMsMax: silenceMsMax });
