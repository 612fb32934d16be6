import { sizeText } from '../../lib/text/size-text.ts';
import { AgentError } from '../errors.ts';

/** Linux starts no program with more than 6 MiB of variables and arguments. With more than this, the container waits. */
const expandedBytesMax = 8 << 20;

/** Bounds a container's variables, or its command. Values that refer to each other can double with each variable. */
export class ExpansionBudget {
  #leftBytes = expandedBytesMax;

  /** Throws AgentError 'ContainerConfig' once the budget is used up. */
  spend(text: string): string {
    this.#leftBytes -= text.length;
    if (this.#leftBytes >= 0) return text;

    const size = `more than ${sizeText(expandedBytesMax, 'amount')}`;
    throw new AgentError('ContainerConfig', `the variables or arguments expand to ${size}; mount large values as files`);
  }
}

/** Replaces `$(NAME)` in command, args and env values if NAME is known, and leaves it otherwise; `$$(NAME)` is an escape. Pure. */
export function expandVariables(text: string, known: ReadonlyMap<string, string>, budget = new ExpansionBudget()): string {
  return expandWith(text, (name) => budget.spend(known.get(name) ?? `$(${name})`));
}

/** Like `expandVariables`, but an unknown name is an AgentError 'ContainerConfig'. */
export function expandKnownVariables(text: string, known: ReadonlyMap<string, string>): string {
  const budget = new ExpansionBudget();
  return expandWith(text, (name) => {
    const value = known.get(name);
    if (value === undefined) throw new AgentError('ContainerConfig', `missing value for "${name}"`);
    return budget.spend(value);
  });
}

function expandWith(text: string, lookUp: (name: string) => string): string {
  // A reference ends at the next `)`. Searching only up to the last one keeps the time linear.
  const end = text.lastIndexOf(')') + 1;
  const expand = (_: string, name?: string) => (name === undefined ? '$' : lookUp(name));
  return text.slice(0, end).replace(/\$\$|\$\(([^)]*)\)/g, expand) + text.slice(end).replaceAll('$$', '$');
}
