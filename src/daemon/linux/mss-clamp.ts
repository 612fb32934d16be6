/** Applies `agent.underlayMtu` to the TCP connections between nodes. Node.js cannot set a socket's MSS, so nftables clamps it. */

import { promisify } from 'node:util';
import type { NodeConfig } from '../../config/config.ts';
import { execFile } from '../../host/linux/processes/spawn.ts';
import { mirrorPort } from '../../machinery/volumes/replica-status.ts';

const table = 'table inet kontiki-mss';
/** Adding it first makes this succeed without the table. */
const removal = `add ${table}; delete ${table}`;
/** The IP and TCP headers. */
const headerBytes = { ipv4: 40, ipv6: 60 };
const timeoutMs = 10_000;

async function nft(script: string): Promise<void> {
  await promisify(execFile)('nft', [script], { timeout: timeoutMs });
}

export const removeMssClamp = (): Promise<void> => nft(removal);

/** It clamps the SYNs in both directions, so the other node needs no setting. Existing connections keep their MSS. */
export function clampMss({ peer, api, agent }: NodeConfig): Promise<void> {
  if (agent.underlayMtu === 0) return removeMssClamp();

  const ports = `{ ${[peer.port, api.port, agent.kubeletPort, mirrorPort].join(', ')} }`;
  const rules = Object.entries(headerBytes).flatMap(([family, bytes]) =>
    ['sport', 'dport'].map(
      (end) => `meta nfproto ${family} tcp ${end} ${ports} tcp option maxseg size set ${agent.underlayMtu - bytes};`,
    ),
  );
  const hook = (name: string, device: string) =>
    `chain ${name} { type filter hook ${name} priority mangle; tcp flags & syn == syn ${device} != "lo" jump clamp; };`;

  return nft(
    `${removal}; ${table} { chain clamp { ${rules.join(' ')} }; ${hook('input', 'iifname')} ${hook('output', 'oifname')} }`,
  );
}
