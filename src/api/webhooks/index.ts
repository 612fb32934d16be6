/** Composes a peer's webhooks: the admission plugins and the client, which conversion also uses. */

import type { Logger } from '../../lib/logging/logger.ts';
import { type CrashGuard, noCrashGuard } from '../../lib/process/crash-guard.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { ClusterStore } from '../../store/types.ts';
import type { AdmissionPlugin } from '../admission/types.ts';
import { celMatchConditions } from '../admission-policy/match-conditions.ts';
import type { WebhookConversion } from '../custom-resources/conversion.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { createConversion } from './conversion.ts';
import { HookCaller } from './hook-caller.ts';
import { HookClient } from './hook-client.ts';
import { HookIndex } from './hook-index.ts';
import { checkedConditions } from './match-conditions.ts';
import { mutatingWebhooks, validatingWebhooks } from './plugins.ts';

export interface Webhooks {
  mutating: AdmissionPlugin[];
  validating: AdmissionPlugin[];
  convert: WebhookConversion;
  close(): void;
}

interface WebhookOptions {
  store: ClusterStore;
  clock: Clock;
  random: Random;
  logger: Logger;
  upstreams: Upstreams;
  authorizer: Authorizer;
  crashGuard?: CrashGuard;
}

export function createWebhooks(options: WebhookOptions): Webhooks {
  const { store, clock, random, logger, upstreams, crashGuard = noCrashGuard } = options;
  const conditions = celMatchConditions(options.authorizer);
  const client = new HookClient({ store, upstreams, clock, random });
  const shared = { client, conditions, crashGuard, random, clock, logger: logger.child({ part: 'webhooks' }) };
  const mutating = { index: new HookIndex(store.local, 'mutating'), caller: new HookCaller('mutating', shared) };
  const validating = { index: new HookIndex(store.local, 'validating'), caller: new HookCaller('validating', shared) };
  return {
    mutating: [mutatingWebhooks(mutating)],
    validating: [checkedConditions(conditions), validatingWebhooks(validating)],
    convert: createConversion({ client, random }),
    close() {
      mutating.index.close();
      validating.index.close();
    },
  };
}
