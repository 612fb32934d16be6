/** The pod of `compose run`: a service's container, without its names, ports, health check and anonymous volumes' data. */
import type { NetworkPolicy } from '../machinery/kinds/kind-types.ts';
import type { Container, Pod, PodTemplateSpec } from '../machinery/kinds/types.ts';
import { anonymousVolumesAnnotation } from '../machinery/pods/anonymous-volumes.ts';
import { composeOptionsAnnotation, composeOptionsOf } from '../machinery/pods/compose-options.ts';
import { startAfter } from '../machinery/pods/start-after.ts';
import { oneOffLabel, projectLabel, serviceLabel } from './names.ts';
import { literal } from './sections/environment.ts';

export interface OneOff {
  /** Makes the pod's name unique. */
  id: string;
  command: readonly string[];
  entrypoint: readonly string[] | undefined;
  variables: NonNullable<Container['env']>;
  workdir: string | undefined;
  stdin: boolean;
  tty: boolean;
}

/** Runs the template's first container. It does not wait for dependencies. */
export function oneOffPod({ metadata = {}, spec }: PodTemplateSpec, run: OneOff): Pod {
  const { schedulingGates: _gates, containers, volumes = [], ...others } = spec!;
  const service = containers[0]!.name;
  // With the service's own label, it would get the service's clients.
  const name = `${service}--run`;
  const labels = { ...metadata.labels, [serviceLabel]: name, [oneOffLabel]: run.id };

  const { [startAfter]: _awaited, ...annotations } = metadata.annotations ?? {};
  const { restartsMax: _restarts, ...options } = composeOptionsOf({ metadata: { name, annotations } }, service);
  annotations[composeOptionsAnnotation] = JSON.stringify({ [name]: { ...options, awaitsAttach: run.stdin } });

  const holder = annotations[anonymousVolumesAnnotation];
  const isMounted = (volume: string) => containers[0]!.volumeMounts?.some((mount) => mount.name === volume);
  const ownVolumes = volumes.filter(
    (volume) => volume.name !== holder && (!volume.persistentVolumeClaim || isMounted(volume.name)),
  );
  if (holder) ownVolumes.push({ name: holder, emptyDir: {} });

  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `${service}-run-${run.id}`, labels, annotations },
    spec: { ...others, restartPolicy: 'Never', containers: [{ ...overridden(containers[0]!, run), name }], volumes: ownVolumes },
  };
}

function overridden({ readinessProbe: _probe, ...container }: Container, run: OneOff): Container {
  const { command, entrypoint, variables, workdir, stdin, tty } = run;
  if (entrypoint) {
    container.command = [...entrypoint, ...command].map(literal);
    container.args = [];
  } else if (command.length > 0) container.args = command.map(literal);
  if (workdir) container.workingDir = workdir;

  const kept = (container.env ?? []).filter(({ name }) => !variables.some((one) => one.name === name));
  const env = [...kept, ...variables];
  return { ...container, env, stdin, stdinOnce: stdin, tty };
}

/** The service's policy, for its one-off pod. */
export function oneOffPolicy(policy: NetworkPolicy, { metadata: { name, labels = {} } }: Pod): NetworkPolicy {
  const matchLabels = { [projectLabel]: labels[projectLabel]!, [oneOffLabel]: labels[oneOffLabel]! };
  return { ...policy, metadata: { name }, spec: { ...policy.spec, podSelector: { matchLabels } } };
}
