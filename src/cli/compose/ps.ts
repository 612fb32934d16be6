/** `kontiki compose ps`. */

import { projectLabel, serviceLabel } from '../../compose/names.ts';
import { checkServices, containersOf, type ServiceContainer } from '../../compose-engine/project/containers.ts';
import { labelled, servicesIn, workloadKinds } from '../../compose-engine/project/project-objects.ts';
import { isStopped } from '../../compose-engine/project/workload-state.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ageOf } from '../../machinery/values/duration.ts';
import type { AccessOptions } from '../client/api-access.ts';
import { print, textTable, wantsJson } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { deployedProject, type Request } from './compose-files.ts';
import { withSession } from './session.ts';

export async function ps(request: Request, options: AccessOptions & { all?: boolean; output?: string }): Promise<void> {
  const isJson = wantsJson(options);
  const deployed = deployedProject(request);
  await withSession(options, async (api) => {
    await checkServices(api, deployed);
    const listOptions = { namespace: api.namespace, labelSelector: `${projectLabel}=${deployed.project}` };
    const [containers, { items: services }] = await Promise.all([
      containersOf(api, deployed),
      api.client.list(r.services, listOptions),
    ]);
    const rows = containers.filter(({ exitCode }) => options.all || exitCode === undefined).map((one) => rowOf(one, services));
    if (isJson) return print(rows);
    const cells = rows.map((row) => [row.pod, row.image, row.service, row.node ?? '', statusText(row), row.ports.join(', ')]);
    stdout.write(textTable([['POD', 'IMAGE', 'SERVICE', 'NODE', 'STATUS', 'PORTS'], ...cells]));
    const exited = containers.filter(({ exitCode }) => !options.all && exitCode !== undefined);
    if (exited.length > 0) stderr.write(`exited: ${exited.map(({ service }) => service).join(', ')}; see --all\n`);

    const stopped = (await labelled(api, deployed.project, workloadKinds)).map(({ object }) => object).filter(isStopped);
    if (stopped.length > 0) stderr.write(`stopped: ${stopped.flatMap(servicesIn).join(', ')}\n`);
  });
}

function rowOf({ pod, service, status, exitCode }: ServiceContainer, services: readonly Service[]) {
  const container = pod.spec!.containers.find(({ name }) => name === service)!;
  const { running, waiting } = status?.state ?? {};
  const ports = services
    .filter(({ metadata, spec }) => metadata.labels?.[serviceLabel] === service && spec?.type !== 'ClusterIP')
    .flatMap(({ spec }) =>
      (spec?.ports ?? []).map(({ port, nodePort, targetPort, protocol = 'TCP' }) => {
        return `${spec?.type === 'NodePort' ? nodePort : port}->${targetPort}/${protocol.toLowerCase()}`;
      }),
    );
  return {
    pod: pod.metadata.name,
    service,
    image: container.image ?? '',
    node: pod.spec?.nodeName,
    state: exitCode !== undefined ? 'exited' : running ? 'running' : 'waiting',
    reason: waiting?.reason ?? (status ? undefined : pod.status?.phase),
    startedAt: running?.startedAt,
    healthy: running && container.readinessProbe ? status?.ready : undefined,
    exitCode,
    ports,
  };
}

function statusText({ state, reason, startedAt, healthy, exitCode }: ReturnType<typeof rowOf>): string {
  if (state === 'exited') return `Exited (${exitCode})`;
  if (state === 'waiting') return reason ?? 'Restarting';
  return `Up ${ageOf(startedAt, Date.now())}${healthy === undefined ? '' : healthy ? ' (healthy)' : ' (not healthy)'}`;
}
