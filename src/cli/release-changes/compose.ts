/** The Compose projects whose next `up` or `convert` differs from that of 1.3.0. */
import { directoryAnnotation, networkAnnotation, projectLabel } from '../../compose/names.ts';
import { isWrittenByUp, workloadKinds } from '../../compose-engine/project/project-objects.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import { dockerBuildAnnotation } from '../../machinery/workloads/compose-release.ts';
import { anyOf, type Finder, objects } from './survey.ts';

const annotation = ({ metadata }: KubeObject, key: string) => metadata.annotations?.[key];

const composeWorkloads = (matches: (workload: KubeObject) => unknown): Finder =>
  anyOf(...workloadKinds.map((kind) => objects(kind, (one) => one.metadata.labels?.[projectLabel] && matches(one))));

export const convertedWorkloads = composeWorkloads((one) => !isWrittenByUp(one));

export const mistypedComposeKeys = composeWorkloads((one) => annotation(one, 'kontiki.io/compose-mistyped-keys'));

/** 1.3.0 gives this name to a project whose own has no ASCII letter or digit. */
export const unnamedComposeProjects = composeWorkloads(
  (one) => one.metadata.labels![projectLabel] === 'compose' && !/\/compose$/i.test(annotation(one, directoryAnnotation) ?? ''),
);

const isCurrent = (one: KubeObject) =>
  annotation(one, dockerBuildAnnotation) && annotation(one, networkAnnotation) === 'isolated';

/** The ConfigMap is what `down` has left of such a project. */
export const oldComposeProjects = anyOf(
  composeWorkloads((one) => isWrittenByUp(one) && !isCurrent(one)),
  objects(r.configMaps, (one) => annotation(one, networkAnnotation) === 'open'),
);
