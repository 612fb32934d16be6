/** `kontiki compose config`. */
import { print } from '../terminal/output.ts';
import { stderr, stdout } from '../terminal/streams.ts';
import { converted, type Request } from './compose-files.ts';
import { notesText, yamlText } from './compose-text.ts';

interface ConfigOptions {
  format: 'yaml' | 'json';
  quiet?: boolean;
  services?: boolean;
  volumes?: boolean;
  images?: boolean;
}

export function config(request: Request, options: ConfigOptions): void {
  const found = converted(request);
  if (options.quiet) return;

  const printNames = (names: string[]) => stdout.write([...new Set(names)].map((name) => `${name}\n`).join(''));
  if (options.services) printNames(Object.keys(found.resolved.services ?? {}));
  else if (options.volumes) printNames(Object.keys(found.resolved.volumes ?? {}));
  else if (options.images) printNames(found.images.map(({ image }) => image));
  else if (options.format === 'json') print(found.resolved);
  else stdout.write(yamlText(found.resolved));
  stderr.write(notesText(found));
}
