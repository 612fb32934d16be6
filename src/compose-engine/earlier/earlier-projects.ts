/** Projects, nodes and clusters from before isolation, shared namespaces and the health gate. */
import type { Converted } from '../../compose/convert.ts';
import { networkAnnotation, projectLabel } from '../../compose/names.ts';
import { Naming } from '../../compose/naming.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { hasBeenReady, hasHealthGate, needsCallerLabel } from '../../machinery/network/compose-services.ts';
import { dnsScopeAnnotation } from '../../machinery/pods/compose-options.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Inspection } from '../project/image-inspection.ts';
import { serviceNames, templateOf } from '../project/project-objects.ts';
import { type Api, failed } from '../session.ts';

/** Not that of `up`, whose objects `down` removes. */
const fieldManager = 'kontiki-compose-down';

/** A project's objects show whether it is isolated. A ConfigMap keeps that across `down`. `deployed`: those of all projects. */
export async function recordNetwork({ client, namespace }: Api, project: string, deployed: readonly KubeObject[]): Promise<void> {
  const { hasEarlierObjects, hasOpenNetwork, recordName: name } = new Naming(project, deployed);
  if (!hasEarlierObjects) return;

  const annotations = { [networkAnnotation]: hasOpenNetwork ? 'open' : 'isolated' };
  const record = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: { [projectLabel]: project }, annotations } };
  await client.patch(r.configMaps, name, 'apply', record, { namespace, fieldManager, force: true });
}

export async function forgetNetwork({ client, namespace }: Api, project: string): Promise<void> {
  await ifFound(client.delete(r.configMaps, new Naming(project, []).recordName, { namespace }));
}

/** Such a node would resolve `db` to the other project's service. */
export function refuseEarlierNodes({ objects }: Converted, inspections: ReadonlyMap<string, Inspection>): void {
  if (!objects.some((object) => templateOf(object)?.metadata?.annotations?.[dnsScopeAnnotation])) return;
  const earlier = [...inspections.values()].find((one) => ('paths' in one ? !one.ids : one.isEarlierNode));
  if (!earlier) return;
  const why = `another project has the same names, which the release on node ${earlier.node} cannot keep apart`;
  throw failed(`nothing was changed: ${why}; finish the upgrade, or choose another namespace with -n`);
}

/** The controller records the gate before the first readiness. So only a cluster that has not adopted it gives this warning. */
export function adoptionWarnings(services: readonly Service[]): string[] {
  const isUndeclared = ({ metadata }: Service) => metadata.annotations?.[needsCallerLabel] === undefined;
  const names = serviceNames(services.filter((one) => hasBeenReady(one) && !hasHealthGate(one) && isUndeclared(one)));
  if (names.length === 0) return [];

  const fix = `set labels: {${needsCallerLabel}: "false"}, or as an administrator: kontiki upgrade defaults --adopt compose-health-gate`;
  return [`${names.join(', ')}: a new version may get traffic before it is healthy; to prevent that, ${fix}`];
}

/** With 1.0.0, `up -d` succeeded as soon as their containers ran. */
export const ungatedServices = (objects: readonly KubeObject[]): string[] =>
  serviceNames(
    objects
      .filter((one): one is Service => one.kind === 'Service' && (one as Service).spec?.clusterIP === 'None')
      .filter((one) => !hasHealthGate(one)),
  );
