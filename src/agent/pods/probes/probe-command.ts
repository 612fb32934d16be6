/** The command line of an exec probe. Pure. */
import { ownProperty } from '../../../lib/collections/own-property.ts';
import type { Container } from '../../../machinery/kinds/types.ts';
import { variablesOfCommand } from '../../../machinery/pods/compose-options.ts';
import type { EnvSources } from '../../runtime/env.ts';
import { ExpansionBudget, expandVariables } from '../../runtime/expand.ts';

/** AgentError 'ContainerConfig' if it expands too far. */
export function probeCommand(command: readonly string[], { env = [] }: Container, secret?: EnvSources['secret']): string[] {
  const budget = new ExpansionBudget();
  const byName = new Map(env.toReversed().map((variable) => [variable.name, variable]));
  // A Compose health check with variables. Without its Secret, the shell in `command` finds the same words.
  const words = variablesOfCommand(command)?.map((variable) => {
    const reference = byName.get(variable)?.valueFrom?.secretKeyRef;
    return reference && ownProperty(secret?.(reference.name ?? '')?.data, reference.key);
  });
  if (words?.every((word) => word !== undefined))
    return words.map((word) => budget.spend(Buffer.from(word, 'base64').toString()));

  // Uses only literal values from the spec, as the kubelet does.
  const known = new Map(env.map(({ name, value = '' }) => [name, value]));
  return command.map((word) => expandVariables(word, known, budget));
}
