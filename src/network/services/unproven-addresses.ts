/**
 * Tracks which addresses are new to the cluster, so that another device may still have them. Only these are probed before they are
 * announced: a failover must depend on no response from the network (ADR 114). Pure.
 */
import type { Node } from '../../machinery/kinds/types.ts';
import { addressReportOf } from '../../machinery/network/address-reports.ts';
import type { AddressUse } from './announced.ts';

/** An address's first announcer has reported a conflict by then. Afterwards the address counts as the cluster's. */
const provenAfterMs = 10_000;

export class UnprovenAddresses {
  readonly #nodeName: string;
  /** When each address in use is proven; infinite while that has not begun. Undefined before the first update. */
  #provenAtMs: ReadonlyMap<string, number> | undefined;

  constructor(nodeName: string) {
    this.#nodeName = nodeName;
  }

  update(uses: readonly AddressUse[], nodes: readonly Node[], nowMs: number): void {
    const findings = nodes.flatMap((node) => Object.entries(addressReportOf(node)?.addresses ?? {}));
    const conflicts = new Set(findings.flatMap(([ip, { usedBy }]) => (usedBy ? ip : [])));

    const provenAt = ({ ip, announcers }: AddressUse) => {
      if (conflicts.has(ip)) return Infinity;
      // Another node has announced it while this one was down.
      if (!this.#provenAtMs && announcers.some((name) => name !== this.#nodeName)) return nowMs;
      return Math.min(this.#provenAtMs?.get(ip) ?? Infinity, announcers.length > 0 ? nowMs + provenAfterMs : Infinity);
    };
    this.#provenAtMs = new Map(uses.map((use) => [use.ip, provenAt(use)]));
  }

  has(ip: string, nowMs: number): boolean {
    return nowMs < (this.#provenAtMs?.get(ip) ?? Infinity);
  }
}
