/** A container's command line, combined from the pod's command and args and the image's entrypoint and cmd. Pure. */

import type { ImageConfig } from '../../images/index.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import type { Container } from '../../machinery/kinds/types.ts';
import { AgentError } from '../errors.ts';
import { ExpansionBudget, expandVariables } from './expand.ts';
import { withoutNul } from './raw-text.ts';

/** AgentError 'ContainerConfig' when neither the pod nor the image has a command, or it holds a NUL. */
export function containerCommand(
  container: Pick<Container, 'command' | 'args' | 'image'>,
  image: ImageConfig,
  env: ReadonlyMap<string, string>,
): string[] {
  const { command, args } = container;
  const budget = new ExpansionBudget();
  const expand = (list: readonly string[]) => list.map((part) => expandVariables(part, env, budget));
  // An image clears the entrypoint of its base with `ENTRYPOINT [""]`.
  const entrypoint = image.entrypoint.length === 1 && image.entrypoint[0] === '' ? [] : image.entrypoint;
  const line = command?.length ? expand(command) : [...entrypoint];
  if (args?.length) line.push(...expand(args));
  else if (!command?.length) line.push(...image.cmd);
  if (line.length === 0) throw new AgentError('ContainerConfig', 'no command specified', about({ type: 'command-missing' }));
  return line.map((part) => withoutNul(part, 'the command'));
}
