/** Standard output and standard error of all commands. They escape control characters; scripts/output-rule.ts lists the exceptions. */
import { printable } from '../../lib/text/printable.ts';

export interface TextOutput {
  write(text: string, onWritten?: (error?: Error | null) => void): void;
}

const escaping = (name: 'stdout' | 'stderr'): TextOutput => ({
  write: (text, onWritten) => void process[name].write(printable(text), onWritten),
});

export const stdout = escaping('stdout');
export const stderr = escaping('stderr');
