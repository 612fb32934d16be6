/** The result of one `kontiki doctor` check. */
export interface Finding {
  /** A short name of the check. */
  about: string;
  /** `hint`: works, but could be safer. `warning`: works only partly or poorly. */
  state: 'good' | 'hint' | 'warning' | 'problem';
  message: string;
  /** The command or change that fixes it. */
  cure?: string;
}

export const good = (about: string, message: string): Finding => ({ about, state: 'good', message });
export const hint = (about: string, message: string, fix: string): Finding => ({ about, state: 'hint', message, cure: fix });
export const warning = (about: string, message: string, fix: string): Finding => ({
  about,
  state: 'warning',
  message,
  cure: fix,
});
export const problem = (about: string, message: string, fix: string): Finding => ({
  about,
  state: 'problem',
  message,
  cure: fix,
});
