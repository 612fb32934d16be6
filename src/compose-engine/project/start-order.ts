import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import { type Awaited, awaitedBy, restartsWith } from '../../machinery/pods/start-after.ts';
import { templateOf } from './project-objects.ts';

export const dependenciesOf = (workload: KubeObject): Awaited[] => awaitedBy(templateOf(workload) as Pod);

/** Each workload follows its dependencies. */
export function inStartOrder(workloads: readonly KubeObject[]): KubeObject[] {
  const seen = new Set<KubeObject>();
  const visit = (workload: KubeObject): KubeObject[] => {
    if (seen.has(workload)) return [];
    seen.add(workload);
    const names = dependenciesOf(workload).map(({ name }) => name);
    return [...workloads.filter(({ metadata }) => names.includes(metadata.name)).flatMap(visit), workload];
  };
  return workloads.flatMap(visit);
}

/** Adds those of `all` that depend on `named` with `restart: true`, directly or not. */
export function withRestartedDependents(named: readonly KubeObject[], all: readonly KubeObject[]): KubeObject[] {
  const found = new Set(named);
  for (const { metadata } of found) {
    for (const other of all) if (restartsWith(other).includes(metadata.name)) found.add(other);
  }
  return [...found];
}
