/** Marks the node that `kontiki member remove --evacuate` empties. Pure. */
import type { Node } from '../kinds/types.ts';

/** Written with the cordon. The API drops it when the node is uncordoned. */
export const evacuatingAnnotation = 'kontiki.io/evacuating';

/** Uncordoning cancels an evacuation. */
export const isEvacuating = ({ metadata, spec }: Node): boolean =>
  spec?.unschedulable === true && metadata.annotations?.[evacuatingAnnotation] !== undefined;

export const evacuationFix = (name: string): string =>
  `wait, or finish it: kontiki member remove ${name} --evacuate; to cancel it: kubectl uncordon ${name}`;

/** Why this node must wait for another one's evacuation, if it must. */
export function otherEvacuation(name: string, all: readonly Node[]): string | undefined {
  const other = all.find((node) => isEvacuating(node) && node.metadata.name !== name)?.metadata.name;
  return other && `${other} is being evacuated; ${evacuationFix(other)}`;
}
