/** The commands that start from a smaller bundle than that of commands.ts. They are listed here, so that a start loads only one. */
const frequentWords = ['up', 'status', 'kubeconfig', 'member', 'token', 'version', 'reset', 'dev'] as const;
const lightWords = [
  'alert',
  'logs',
  'image',
  'access',
  'config',
  'why',
  'what-if',
  'ui',
  'history',
  'diff',
  'restore',
  'audit',
  'compose',
  'manifests',
  'top',
] as const;

export type FrequentWord = (typeof frequentWords)[number];
export type LightWord = (typeof lightWords)[number];

export const isFrequent = (word: string): word is FrequentWord => frequentWords.some((each) => each === word);
export const isLight = (word: string): word is LightWord => lightWords.some((each) => each === word);
