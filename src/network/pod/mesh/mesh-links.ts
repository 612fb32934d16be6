/**
 * Chooses the path to each WireGuard peer from the results of probes. Pure.
 *
 * WireGuard accepts a pod range only from the one peer to which it also sends it, so both ends must choose the same relay. They do without
 * querying each other: the choice depends only on the round-trip times that the relays report, which both ends read.
 */

/** `none`: nothing responds. The route stays on WireGuard, so that an outage does not send pod traffic unencrypted. */
export type MeshPath = { type: 'wireguard' | 'vxlan' | 'none' } | { type: 'relay'; via: string };

/** A node's round-trip time in ms to each peer that it reaches, by key. Null: it does not know yet, as after a restart. */
export type LinkReport = Readonly<Record<string, number | null>>;

export interface ProbeResponse {
  rttMs: number;
  /** Unset: the kernel responded, but no agent. The last report is kept, so that an agent restart moves no traffic. */
  report?: LinkReport | undefined;
}

/** The number of probes in a row that decide that a link is down, or that VXLAN works while it is. */
export const probesToDecide = 3;
/** The round-trip time is the lowest of so many, which removes queueing from it. */
const samplesMax = 8;
/** The peers that one round probes. In larger clusters each peer is probed less often. */
const probesPerRound = 32;

interface Link {
  path: MeshPath;
  /** The path must be encrypted, so VXLAN is no fallback. */
  isRequired: boolean;
  hasResponded: boolean;
  misses: number;
  samples: number[];
  reportedMs: number | null;
  report: LinkReport | undefined;
  /** Probes through VXLAN while the link is down: responses in a row if positive, misses in a row if negative. */
  vxlanStreak: number;
  probedInRound: number;
}

const isDown = ({ misses }: Link) => misses >= probesToDecide;
const isUp = (link: Link) => link.hasResponded && !isDown(link);

export class MeshLinks {
  readonly #ownKey: string;
  readonly #links = new Map<string, Link>();
  #round = 0;

  constructor(ownKey: string) {
    this.#ownKey = ownKey;
  }

  /** `path` is the one in use, and counts only for a new peer: it stays until probes have decided. */
  setPeers(peers: readonly { key: string; isRequired: boolean; path: MeshPath }[]): void {
    const keys = new Set(peers.map(({ key }) => key));
    for (const key of this.#links.keys()) if (!keys.has(key)) this.#links.delete(key);
    for (const { key, isRequired, path } of peers) {
      const unmeasured = { hasResponded: false, misses: 0, samples: [], reportedMs: null, report: undefined };
      this.#links.set(key, { path, ...unmeasured, vxlanStreak: 0, probedInRound: 0, ...this.#links.get(key), isRequired });
    }
    this.choose();
  }

  requireEncryption(key: string): void {
    const link = this.#links.get(key);
    if (!link) return;

    link.isRequired = true;
    link.path = this.#bestPath(key, link);
  }

  has(key: string): boolean {
    return this.#links.has(key);
  }

  pathTo(key: string): MeshPath | undefined {
    return this.#links.get(key)?.path;
  }

  isUp(key: string): boolean {
    const link = this.#links.get(key);
    return link !== undefined && isUp(link);
  }

  /** The missed probes in a row. */
  missesOf(key: string): number {
    return this.#links.get(key)?.misses ?? 0;
  }

  /** Whether the path to this peer has stopped responding. */
  isCutOff(key: string): boolean {
    const link = this.#links.get(key);
    return link?.path.type === 'none' || (link?.path.type === 'vxlan' && link.vxlanStreak <= -probesToDecide);
  }

  /** Every link has responded to its last probe. */
  get areAllLinksUp(): boolean {
    return this.#links.values().every(({ hasResponded, misses }) => hasResponded && misses === 0);
  }

  /** The report that this node sends to its peers. */
  get report(): LinkReport {
    return Object.fromEntries([...this.#links].flatMap(([key, link]) => (isDown(link) ? [] : [[key, link.reportedMs]])));
  }

  /** The peers to probe next: relays in use and doubtful links first, then those that have waited longest. */
  nextRound(): { key: string; alsoVxlan: boolean }[] {
    const relays = new Set(this.#links.values().flatMap(({ path }) => (path.type === 'relay' ? [path.via] : [])));
    const rank = ([key, link]: [string, Link]) =>
      relays.has(key) || (link.misses > 0 && !isDown(link)) ? -1 : link.probedInRound;
    const due = [...this.#links].sort((a, b) => rank(a) - rank(b)).slice(0, probesPerRound);
    this.#round++;
    for (const [, link] of due) link.probedInRound = this.#round;
    return due.map(([key, link]) => ({ key, alsoVxlan: isDown(link) && !link.isRequired && link.path.type !== 'relay' }));
  }

  /** Undefined: no response. */
  record(key: string, response: ProbeResponse | undefined): void {
    const link = this.#links.get(key);
    if (!link) return;
    if (!response) {
      link.misses++;
      return;
    }
    this.heardFrom(key);
    link.samples = [...link.samples, response.rttMs].slice(-samplesMax);
    const [rttMs, before] = [Math.round(Math.min(...link.samples)), link.reportedMs];
    // A small change is not reported: it could move traffic to another relay, which loses packets until both ends have moved.
    if (before === null || Math.abs(rttMs - before) > Math.max(10, before / 3)) link.reportedMs = rttMs;
    if (!response.report) return;
    link.report = Object.fromEntries(Object.entries(response.report).map(([to, ms]) => [to, ms ?? link.report?.[to] ?? null]));
  }

  /** The peer's own probe has arrived, which proves both directions. */
  heardFrom(key: string): void {
    const link = this.#links.get(key);
    if (link) Object.assign(link, { hasResponded: true, misses: 0, vxlanStreak: 0 });
  }

  recordVxlan(key: string, hasResponded: boolean): void {
    const link = this.#links.get(key);
    if (link) link.vxlanStreak = hasResponded ? Math.max(link.vxlanStreak, 0) + 1 : Math.min(link.vxlanStreak, 0) - 1;
  }

  /** Updates the paths. To be called after results were recorded. */
  choose(): void {
    for (const [key, link] of this.#links) link.path = this.#bestPath(key, link);
  }

  #bestPath(key: string, link: Link): MeshPath {
    const { path, isRequired } = link;
    if (isUp(link)) return { type: 'wireguard' };
    const isValid = path.type === 'relay' ? this.#links.has(path.via) : !(isRequired && path.type === 'vxlan');
    if (!isDown(link)) return isValid ? path : { type: 'wireguard' };
    if (path.type === 'relay' && this.#isUnmeasured(path.via, key)) return path;
    const via = this.#bestRelay(key);
    if (via !== undefined) return { type: 'relay', via };
    // VXLAN that is in use stays even without responses: a host firewall may drop the probes, and let the pods' packets pass.
    return !isRequired && (path.type === 'vxlan' || link.vxlanStreak >= probesToDecide) ? { type: 'vxlan' } : { type: 'none' };
  }

  /** Whether the quality of `relay`'s link to `key` is still unknown. */
  #isUnmeasured(relay: string, key: string): boolean {
    const link = this.#links.get(relay);
    if (!link || isDown(link)) return false;
    return !link.report || link.report[key] === null || link.report[this.#ownKey] === null;
  }

  #bestRelay(key: string): string | undefined {
    const offers = [...this.#links].flatMap(([via, link]) => {
      const [here, there] = [link.report?.[this.#ownKey], link.report?.[key]];
      return isUp(link) && typeof here === 'number' && typeof there === 'number' ? [{ via, rttMs: here + there }] : [];
    });
    return offers.sort((a, b) => a.rttMs - b.rttMs || (a.via < b.via ? -1 : 1))[0]?.via;
  }
}
