/** A node cannot remove itself, and stops serving during its removal. So the command works through another node. */
import { errorMessage } from '../../../lib/errors.ts';
import { hostPort } from '../../../lib/net/addresses.ts';
import { nodes } from '../../../machinery/resources/resources.ts';
import { type AccessOptions, type Api, openApi, type Source } from '../../client/api-access.ts';
import { callApi } from '../../client/cluster-call.ts';
import { commandFailed } from '../../terminal/errors.ts';
import { ipsOf } from './addresses.ts';

/** An address that the workstation cannot reach often drops the connection in silence. */
const responseMsMax = 5_000;

/** Connects to another control-plane node, with the same credentials and CA. CliError if none can be reached. */
export async function openOtherServer(name: string, api: Api, options: AccessOptions, source: Source) {
  const members = await callApi(api, 'GET /members', []);
  const { items } = await api.client.list(nodes);
  const others = members.filter(
    (one) => one.name !== name && one.verdict === 'alive' && ['leader', 'voter', 'learner'].includes(one.role),
  );
  const urls = others.flatMap((member) => {
    const node = items.find(({ metadata }) => metadata.name === member.name);
    return node && member.apiPort ? ipsOf(node).map((ip) => `https://${hostPort(ip, member.apiPort!)}`) : [];
  });

  const failures: string[] = [];
  for (const server of urls) {
    const other = openApi(options, { ...source, cluster: { server, 'tls-server-name': 'kubernetes' } });
    try {
      await callApi(other, 'GET /members', [undefined, responseMsMax]);
      return other;
    } catch (error) {
      other.close();
      failures.push(`\n  ${server}: ${errorMessage(error)}`);
    }
  }
  const fix = 'pass --server with the URL of another control-plane node, or run this there';
  throw commandFailed(
    `nothing was changed: ${name} cannot remove itself, and no other node responds; ${fix}${failures.join('')}`,
  );
}
