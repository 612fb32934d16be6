/** The paths of a member, as columns of `kontiki member list`. Pure. */
import type { MemberPath, MemberPaths } from '../../rpc/messages/membership.ts';

export const pathColumns = ['PATHS', 'POD PATHS'];

export function pathCells({ paths = [] }: MemberPaths): string[] {
  const links = paths.map(({ to, path, via }) => ({ to, how: via ? `via ${via.join('+')}` : path }));
  const pods = paths.flatMap(({ to, pods }) => (pods ? { to, how: podPathText(pods) } : []));
  return [cell(links), cell(pods)];
}

const podPathText = (path: NonNullable<MemberPath['pods']>) => path.replace(/^relay:/, 'via ');

/** One word if all paths are of one working kind; else each path. */
function cell(paths: readonly { to: string; how: string }[]): string {
  const [first] = paths;
  if (!first) return '-';
  const isPlain = ({ how }: { how: string }) => how !== 'none' && !how.startsWith('via ');
  if (isPlain(first) && paths.every(({ how }) => how === first.how)) return first.how;
  return paths.map(({ to, how }) => `${to} ${how}`).join(', ');
}

/** The lines below the table. */
export const pathProblems = (members: readonly ({ name: string } & MemberPaths)[]): string =>
  members.map(({ name, podNetworkProblem }) => (podNetworkProblem ? `${name}: ${podNetworkProblem}\n` : '')).join('');
