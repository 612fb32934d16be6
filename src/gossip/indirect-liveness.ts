/** In a large cluster, heartbeats are too small to list all workers. Control-plane nodes report to each other which ones they hear. */

import { isWitness } from '../records/cluster-records.ts';
import { isWorker, meshMax } from '../records/links.ts';
import type { FailureDetector } from './failure-detector.ts';
import { frameTypes, typedFrame } from './frame-types.ts';
import { decodeLivenessReport, encodeLivenessReport } from './heartbeat.ts';
import type { Member } from './types.ts';

export class IndirectLiveness {
  readonly #self: string;
  readonly #detector: FailureDetector;
  #workers: string[] = [];
  #observers: string[] = [];
  /** The peers that heartbeats list. Undefined: all that this one hears. */
  inHeartbeats: string[] | undefined;

  constructor(self: string, detector: FailureDetector) {
    this.#self = self;
    this.#detector = detector;
  }

  setMembers(members: readonly Member[]): void {
    const holders = members.filter((member) => !isWorker(member));
    const isNeeded = members.length > meshMax && holders.some(({ id }) => id === this.#self);
    this.inHeartbeats = isNeeded ? holders.map(({ id }) => id) : undefined;
    this.#workers = isNeeded ? members.filter(isWorker).map(({ id }) => id) : [];
    this.#observers = isNeeded
      ? holders.flatMap((member) => (isWitness(member) || member.id === this.#self ? [] : member.id))
      : [];
  }

  /** Call with each heartbeat. */
  send(nowMs: number, send: (to: string, frame: Uint8Array) => void): void {
    if (this.#observers.length === 0) return;
    const frame = typedFrame(frameTypes.livenessReport, encodeLivenessReport(this.#detector.heardMs(nowMs, this.#workers)));
    for (const peer of this.#observers) send(peer, frame);
  }

  /** Throws GossipError 'InvalidHeartbeat'. */
  receive(from: string, frame: Uint8Array, nowMs: number): void {
    if (this.#observers.includes(from)) this.#detector.receiveReport(from, decodeLivenessReport(frame.subarray(1)), nowMs);
  }
}
