/** Five commands restore something. Each one's help names the others, since they are needed in an emergency. */
const restores = {
  restore: 'objects, from history',
  'backup restore': 'the whole cluster, from a backup',
  'volume backup restore': 'one PVC, from a backup',
  'volume import': 'one PVC, from a volume file',
  'quorum recover': 'lost quorum',
};

export function otherRestores(own: keyof typeof restores): string {
  const others = Object.entries(restores).filter(([path]) => path !== own);
  return `See also: ${others.map(([path, what]) => `"${path}" (${what})`).join(', ')}`;
}
