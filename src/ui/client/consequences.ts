/** Queries the server's `what-if` what an action would do. */
import { listed } from '../../machinery/values/words.ts';
import { call } from './call.ts';
import { type Kind, nameOf } from './kinds.ts';
import type { KubeObject } from './live.ts';
import { withQuery } from './pages.ts';

export interface Prediction {
  effects: string[];
  /** `to`: the node on which the pod would start. */
  pods: { pod: string; to?: string }[];
  /** Only for a move: the nodes on which the volume's pods can run. */
  targets?: string[];
}

const whatIfPath = (change: string, of: string, namespace = '') => withQuery('/kontiki/what-if', { change, of, namespace });

export const moveTargetsPath = ({ metadata }: KubeObject) => whatIfPath('move', metadata.name, metadata.namespace);

export function deleteQuestion(kind: Kind, { metadata: { name, namespace } }: KubeObject): Promise<string> {
  return withPrediction(`Delete ${kind.kind} ${name}?`, whatIfPath('delete', `${nameOf(kind)}/${name}`, namespace));
}

export function drainQuestion({ metadata: { name } }: KubeObject): Promise<string> {
  return withPrediction(`Cordon ${name} and evict its pods?`, whatIfPath('drain', name));
}

async function withPrediction(question: string, path: string): Promise<string> {
  try {
    const { effects, pods } = await call<Prediction>(path);
    const moves = [...Map.groupBy(pods, ({ to }) => to)].flatMap(([to, moved]) =>
      to ? `${listed(moved.map(({ pod }) => pod))} would move to ${to}` : [],
    );
    return [question, ...effects, ...moves].join('\n');
  } catch (error) {
    return `${question}\nFailed to check what else is affected: ${(error as Error).message}`;
  }
}
