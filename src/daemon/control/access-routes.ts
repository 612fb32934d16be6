/** The control socket's calls about the access of people; the web page orders the same. */

import type { People } from '../../cluster/pki/users/people.ts';
import { refusal } from '../../cluster/pki/users/roles.ts';
import type { NodeConfig } from '../../config/config.ts';
import { isInOwnNetwork } from '../../host/linux/network.ts';
import { hostPort } from '../../lib/addresses.ts';
import type { AccessRequest } from '../../rpc/messages/pki.ts';
import type { Handlers } from '../../rpc/table.ts';

/** The virtual IP, unless it is outside this node's subnets, as after a restore in another network: then it may well not answer. */
export const usableVip = (address: string | undefined): string | undefined =>
  address !== undefined && isInOwnNetwork(address) ? address : undefined;

/** Where new kubeconfigs reach the API: at the virtual IP, else on this node. */
export const serverUrl = ({ nodeIp, api }: Pick<NodeConfig, 'nodeIp' | 'api'>, sharedAddress: string | undefined): string =>
  `https://${hostPort(usableVip(sharedAddress) ?? nodeIp, api.port)}`;

/** `server`: the URL for people who name none. */
export function accessRoutes(
  people: () => People,
  server: () => string,
): Handlers<'GET /access' | `POST /access/${'add' | 'renew' | 'revoke'}`> {
  const requested = (given: Partial<AccessRequest>): AccessRequest => {
    const groups = given.groups ?? [];
    if (!Array.isArray(groups)) throw refusal('groups must be a list');
    return {
      name: textIn(given, 'name') ?? '',
      role: textIn(given, 'role'),
      namespace: textIn(given, 'namespace'),
      groups: groups.map(String),
      forMs: given.forMs === undefined ? undefined : Number(given.forMs),
      server: textIn(given, 'server') ?? server(),
    };
  };
  return {
    'GET /access': () => people().list(),
    'POST /access/add': async (body, signal) => ({ kubeconfig: await people().add(requested(body), signal) }),
    'POST /access/renew': async (body, signal) => ({ kubeconfig: await people().renew(requested(body), signal) }),
    'POST /access/revoke': (body, signal) => people().revoke(textIn(body, 'who') ?? '', signal),
  };
}

function textIn<Name extends string>(fields: { [field in Name]?: unknown }, name: Name): string | undefined {
  const value = fields[name];
  if (value === undefined) return undefined;
  if (typeof value !== 'string') throw refusal(`${name} must be a string`);
  return value || undefined;
}
