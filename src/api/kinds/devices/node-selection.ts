/** Validates which nodes can use a device or slice: one by name, those matching a selector, or all. */
import { pushAll } from '../../../lib/collections/push-all.ts';
import type { ResourceSliceSpec } from '../../../machinery/kinds/device-types.ts';
import { isDns1123Subdomain } from '../../../machinery/values/names.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { invalidValue, invalidWhen, required } from '../../objects/field-errors.ts';
import { validateNodeSelector } from '../pods/placement-validation.ts';

export type NodeSelection = Pick<ResourceSliceSpec, 'nodeName' | 'nodeSelector' | 'allNodes'>;

interface Words {
  /** Other node selection fields that are set. */
  others: string[];
  /** Messages for an empty name, for no choice, and for more than one. */
  emptyName: string;
  none: string;
  several: string;
}

export function validateNodeSelection(
  choice: NodeSelection,
  path: string,
  { others, emptyName, none, several }: Words,
): FieldError[] {
  const { nodeName, nodeSelector, allNodes } = choice;
  const errors: FieldError[] = [];
  const chosen: string[] = [];
  if (nodeName === '') errors.push(invalidValue(`${path}.nodeName`, nodeName, emptyName));
  else if (nodeName != null) {
    chosen.push('`nodeName`');
    errors.push(...invalidWhen(`${path}.nodeName`, nodeName, isDns1123Subdomain));
  }
  if (nodeSelector) {
    chosen.push('`nodeSelector`');
    pushAll(errors, validateNodeSelector(nodeSelector, `${path}.nodeSelector`));
    const { nodeSelectorTerms: terms } = nodeSelector;
    // Selectors of several devices are joined, which needs a single term.
    if (terms?.length !== 1) {
      errors.push(invalidValue(`${path}.nodeSelector.nodeSelectorTerms`, terms, 'must have exactly one node selector term'));
    }
  }
  if (allNodes) chosen.push('`allNodes`');
  else if (allNodes === false) errors.push(invalidValue(`${path}.allNodes`, false, 'must be either unset or set to true'));
  chosen.push(...others);
  if (chosen.length === 0) errors.push(required(path, none));
  if (chosen.length > 1) errors.push(invalidValue(path, `{${chosen.join(', ')}}`, several));
  return errors;
}
