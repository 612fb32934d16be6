/** The RPCs about kubeconfigs, users' certificates and key rotation. */
import type { Api } from '../../api/types.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import { timeoutSignal } from '../../lib/time/clock.ts';
import type { ExternalAddresses } from '../../machinery/network/external-addresses.ts';
import type { AddressProblem } from '../../machinery/settings/address-problem.ts';
import { memberPrefix } from '../../records/cluster-records.ts';
import { shownCas } from '../../records/pki.ts';
import type { AccessRequest } from '../../rpc/messages/pki.ts';
import type { Handlers } from '../../rpc/table.ts';
import type { DaemonContext } from '../context.ts';
import type { MemberAdministration } from '../membership/administration.ts';
import type { OpenedCluster } from '../membership/bootstrap.ts';
import type { HealthTable } from '../membership/health-table.ts';
import { isWithin } from '../membership/index.ts';
import type { PartContext } from '../part.ts';
import { KeyAdministration } from './administration.ts';
import { rotationRecord } from './record.ts';
import type { KubeconfigIssuer } from './users/issuer.ts';
import { refusal } from './users/roles.ts';
import type { UserAdministration } from './users/users.ts';

const rotationTimeoutMs = 10_000;

interface Needs {
  api: Api;
  opened: OpenedCluster;
  administration: MemberAdministration;
  health: HealthTable;
  issuer: KubeconfigIssuer;
  people: UserAdministration;
  shared: { readonly sharedAddress: string | undefined; readonly external: ExternalAddresses };
  addressProblem: () => AddressProblem | undefined;
}

export function pkiCallsPart(node: PartContext & Needs) {
  const { config, api, administration, issuer, shared, clock } = node;
  const { encryption, ca } = node.opened;
  const { store } = encryption;
  const orders = new KeyAdministration({ store, administration, api, nodeHealth: node.health, clock });
  const servedVip = () => (node.addressProblem() ? undefined : usableVip(node, shared.sharedAddress));
  const hasExternal = () => Boolean(shared.external.api?.length);
  const handlers = {
    ...accessHandlers(
      () => node.people,
      () => serverUrl(node, servedVip(), shared.external),
      hasExternal,
    ),
    'GET /authority': async () => ({ ca: shownCas(ca) }),
    'POST /kubeconfig': async ({ server, isCallersUrl }, signal, _node, makers) => {
      const vip = servedVip();
      const named = isCallersUrl && hasExternal() ? undefined : server;
      const kubeconfig = await issuer.administrator(
        named ?? serverUrl(node, vip, shared.external),
        'kubeconfig',
        signal,
        await makers?.(),
      );
      if (named !== undefined || hasExternal()) return { kubeconfig };

      const isOneOfMany = shared.sharedAddress === undefined && store.list(memberPrefix).records.length > 1;
      const unusedVip = vip === undefined ? shared.sharedAddress : undefined;
      return { kubeconfig, unusedVip, ...(isOneOfMany && { only: config.nodeName }) };
    },
    'GET /rotation': async () => ({ step: rotationRecord.get(store)?.step ?? null }),
    'POST /rotation': async (_request, signal) => ({ isReplaced: await orders.replaceAll(signal) }),
    'POST /service-account-keys': async () => {
      await api.rotateServiceAccountKeys(timeoutSignal(clock, rotationTimeoutMs));
      return { rotated: true };
    },
    'POST /sealing-keys': async () => ({ rotated: true, key: await encryption.rotate(timeoutSignal(clock, rotationTimeoutMs)) }),
  } satisfies Partial<Handlers>;
  return { handlers, removeStolen: orders.removeStolen.bind(orders) };
}

type Node = Pick<DaemonContext, 'config' | 'host'>;

/** The virtual IP, unless it is outside this node's subnets, as after a restore in another network, where it may be unreachable. */
const usableVip = ({ host }: Node, vip: string | undefined): string | undefined =>
  vip !== undefined && host.network.subnets().some(({ range }) => isWithin(range, vip)) ? vip : undefined;

/** Where new kubeconfigs reach the API: at its external address, else at the virtual IP, else on this node. */
export const serverUrl = (node: Node, vip: string | undefined, { api = [] }: ExternalAddresses): string =>
  `https://${hostPort(api[0] ?? usableVip(node, vip) ?? node.config.nodeIp, node.config.api.port)}`;

/** The dashboard makes these calls too. `server` is the default URL in a kubeconfig. */
export function accessHandlers(
  people: () => UserAdministration,
  server: () => string,
  hasExternal: () => boolean = () => false,
): Handlers<'GET /access' | 'GET /access/issued' | `POST /access/${'add' | 'renew' | 'revoke'}`> {
  const requested = (given: Partial<AccessRequest>): AccessRequest => {
    const groups = given.groups ?? [];
    if (!Array.isArray(groups)) throw refusal('groups must be a list');
    return {
      name: textIn(given, 'name') ?? '',
      role: textIn(given, 'role'),
      namespace: textIn(given, 'namespace'),
      groups: groups.map(String),
      forMs: given.forMs === undefined ? undefined : Number(given.forMs),
      server: (given.isCallersUrl && hasExternal() ? undefined : textIn(given, 'server')) ?? server(),
    };
  };
  return {
    'GET /access': () => people().list(),
    'GET /access/issued': async () => people().issued.list(),
    'POST /access/add': async (body, signal, _node, makers, author) => ({
      kubeconfig: await people().add(requested(body), signal, await makers?.(), author),
    }),
    'POST /access/renew': async (body, signal, _node, makers) => ({
      kubeconfig: await people().renew(requested(body), signal, await makers?.()),
    }),
    'POST /access/revoke': (body, signal, _node, _makers, author) =>
      people().revoke(textIn(body, 'who') ?? '', signal, body.issued === true, author),
  };
}

function textIn<Name extends string>(fields: { [field in Name]?: unknown }, name: Name): string | undefined {
  const value = fields[name];
  if (value === undefined) return undefined;
  if (typeof value !== 'string') throw refusal(`${name} must be a string`);
  return value || undefined;
}
