/** The oldest release that may share a cluster with this one, and what the owner is told about an older node. */
import type { Logger } from '../lib/logging/logger.ts';
import { isAtLeast, version } from '../lib/version.ts';

const oldestRelease = '1.3.0';
const logEveryMs = 60_000;

export const isTooOld = (release: string): boolean => !isAtLeast(release, oldestRelease);

export const tooOldText = (who: string): string =>
  `${who} runs a release before ${oldestRelease}, which cannot share a cluster with ${version}`;

export const upgradeFix = `upgrade the cluster one release at a time, or stop the daemons on all nodes and then start ${version} on each`;

/** The members that were too old when they last showed their release. */
export class OldPeers {
  readonly #logger: Logger;
  readonly #loggedMs = new Map<string, number>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  has(peer: string): boolean {
    return this.#loggedMs.has(peer);
  }

  /** Logs the refusal, at most once a minute for each peer. */
  add(peer: string, nodeName: string, nowMs: number): void {
    if (nowMs - (this.#loggedMs.get(peer) ?? Number.NEGATIVE_INFINITY) < logEveryMs) return;
    this.#loggedMs.set(peer, nowMs);
    this.#logger.error({ code: 'PeerTooOld', peer, nodeName }, `${tooOldText(nodeName)}: ${upgradeFix}`);
  }

  delete(peer: string): void {
    this.#loggedMs.delete(peer);
  }
}
