/**
 * Serves the API as of an earlier revision, from an immutable store, with current users and permissions. No live data is exposed:
 * no heartbeats, metrics or extension servers.
 */

import { HistoricalState } from '../../history/historical-state.ts';
import type { Moment } from '../../history/reader.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import type { RoleIndex } from '../access/rbac/role-index.ts';
import type { ServiceAccountTokens } from '../access/tokens/service-account-tokens.ts';
import type { SigningKeys } from '../access/tokens/signing-keys.ts';
import { AdmissionChain, standardPlugins } from '../admission/index.ts';
import { Aggregator } from '../aggregation/aggregator.ts';
import type { AuditOptions } from '../audit/audit.ts';
import type { AuditRecorder } from '../audit/recorder.ts';
import type { ConversionClient } from '../custom-resources/conversion.ts';
import { DefinedKinds } from '../custom-resources/definitions.ts';
import type { FlowControl } from '../flow-control/flow-control.ts';
import { Discovery } from '../http/discovery.ts';
import { FixedPaths } from '../http/fixed-paths.ts';
import { RequestHandler } from '../http/handler.ts';
import { ResourceHandler } from '../http/resource-handler.ts';
import { KindTable } from '../objects/kind-table.ts';
import { Registry } from '../registry.ts';
import type { Authorizer } from '../requests/authorization.ts';
import type { AgentConnector } from '../streams/agent-link.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import { ServiceClaims } from '../writes/services/address-claims.ts';
import { withFormerNamespaces } from './former-namespaces.ts';

export interface PresentParts {
  present: StoreReader;
  kinds: KindDefinition[];
  authorizer: Authorizer;
  roles: RoleIndex;
  keys: SigningKeys;
  tokens: ServiceAccountTokens;
  agents: AgentConnector;
  upstreams: Upstreams;
  conversion: ConversionClient;
  audit: AuditOptions | undefined;
  recorder: AuditRecorder | undefined;
  flowControl: FlowControl;
  serviceCidr: string;
  nodePortRange: { from: number; to: number };
  clock: Clock;
  random: Random;
  logger: Logger;
  closing: AbortSignal;
}

const noHealth: NodeHealth = { get: () => undefined, list: () => [], onChange: () => () => undefined };

export function pointInTimeHandler(present: PresentParts, store: ClusterStore, { atMs }: Moment): RequestHandler {
  const { roles, keys, tokens, agents, upstreams, audit, flowControl, conversion, random, logger, closing } = present;
  const { serviceCidr, nodePortRange, recorder } = present;
  const authorizer = withFormerNamespaces(present.authorizer, { earlier: store.local, present: present.present });
  // Ages are relative to that point in time.
  const clock: Clock = {
    wallMs: () => atMs,
    monotonicMs: () => present.clock.monotonicMs(),
    setTimer: (delayMs, callback) => present.clock.setTimer(delayMs, callback),
  };
  const table = new KindTable(present.kinds);
  new DefinedKinds({ store: store.local, table, logger, conversion });
  const registry = new Registry({
    store,
    table,
    clock,
    random,
    nodeHealth: noHealth,
    claims: new ServiceClaims({ store, clock, random, serviceCidr, nodePortRange }),
    access: { authorizer, roles },
    tokens,
    openId: undefined,
    admission: new AdmissionChain(standardPlugins([])),
    upstreams,
  });
  const nothing = new HistoricalState(0, new Map());
  const aggregator = new Aggregator({ store, local: nothing, table, upstreams, clock, random, frontProxy: undefined, logger });
  return new RequestHandler({
    table,
    store,
    authorizer,
    resources: new ResourceHandler({ registry, agents, upstreams, logger }),
    fixed: new FixedPaths({
      store,
      table,
      discovery: new Discovery(table, aggregator),
      keys,
      aggregator,
      flowControl,
      parts: () => [],
      threadMetrics: async () => '',
    }),
    aggregator,
    upstreams,
    audit,
    recorder,
    flowControl,
    clock: present.clock,
    logger,
    closing,
  });
}
