/** Who made a change, as the CLI and the dashboard say it after its type. Pure. */
import type { Deleter } from './responses.ts';

/** Empty for a client without a user agent, which is stored as `unknown`. */
export const programText = (program: string | undefined): string => (program && program !== 'unknown' ? `with ${program}` : '');

/** Empty, or begins with a separator. */
export function authorText({ user, program, alongWith, completedBy }: Deleter): string {
  return [
    user && ` by ${user}`,
    programText(program) && ` ${programText(program)}`,
    alongWith && `, along with ${alongWith}`,
    completedBy && `; completed by ${completedBy}`,
  ].join('');
}
