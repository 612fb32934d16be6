/** What `kontiki doctor` says about one thing that it has looked at. */
export interface Finding {
  /** What was looked at, in a few words. */
  about: string;
  /** `hint`: it works, and could be safer. `warning`: it works, but not all of it or not well. */
  state: 'good' | 'hint' | 'warning' | 'problem';
  message: string;
  /** The command or the change that mends it. */
  cure?: string;
}

export const good = (about: string, message: string): Finding => ({ about, state: 'good', message });
export const hint = (about: string, message: string, cure: string): Finding => ({ about, state: 'hint', message, cure });
export const warning = (about: string, message: string, cure: string): Finding => ({ about, state: 'warning', message, cure });
export const problem = (about: string, message: string, cure: string): Finding => ({ about, state: 'problem', message, cure });
