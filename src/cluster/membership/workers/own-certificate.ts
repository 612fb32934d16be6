/**
 * Maintains a worker's kubelet serving certificate: signed by a node with the CA, and renewed before expiry and when the CA
 * changes.
 */

import type { Keys } from '../../../host/host.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../../lib/async/repeating-task.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { TlsFiles } from '../../../machinery/access/credentials.ts';
import { createCertificateRequest } from '../../../records/node-certificate.ts';
import type { ClusterRelay } from './cluster-relay.ts';

const pollIntervalMs = { without: 1_000, with: 60_000 };
const renewalAgeMs = 90 * 86_400_000;

export interface OwnCertificateOptions {
  relay: Pick<ClusterRelay, 'call' | 'facts'>;
  nodeName: string;
  addresses: string[];
  onTls: (tls: TlsFiles) => void;
  keys: Keys;
  clock: Clock;
  logger: Logger;
}

export function keepOwnCertificate(options: OwnCertificateOptions): RepeatingTask {
  const { relay, nodeName, addresses, onTls, keys, clock, logger } = options;
  let held: { ca: string; sinceMs: number } | undefined;
  return new RepeatingTask({
    health: new LoopHealth('the kubelet certificate', logger),
    clock,
    intervalMs: () => (held ? pollIntervalMs.with : pollIntervalMs.without),
    async run(signal) {
      const { ca } = await relay.facts(signal);
      const ageMs = clock.wallMs() - (held?.sinceMs ?? 0);
      // After the clock was set back, it may not be valid yet.
      if (held?.ca === ca && ageMs >= 0 && ageMs < renewalAgeMs) return;
      const { key, body } = await createCertificateRequest(nodeName, addresses, { keys });
      const signed = await relay.call('POST /cluster/certificate', body, signal);
      onTls({ ...signed, key });
      held = { ca: signed.ca, sinceMs: clock.wallMs() };
      logger.info({}, 'obtained a new kubelet serving certificate');
    },
    onError: (error) => logger.warn({ error }, 'failed to obtain a kubelet serving certificate; retrying'),
  });
}
