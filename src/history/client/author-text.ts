/** Who made a change, as the CLI and the dashboard say it after its type. Pure. */
import type { Deleter } from './responses.ts';

/** Empty, or begins with a separator. */
export function authorText({ user, program, alongWith, completedBy }: Deleter): string {
  return [
    user && ` by ${user}`,
    program && ` with ${program}`,
    alongWith && `, along with ${alongWith}`,
    completedBy && `; completed by ${completedBy}`,
  ].join('');
}
