/** Finds the settings that a test's source or an object sets. The search in text goes by names, so it may find too many. Pure. */
import { isDeepStrictEqual } from 'node:util';
import schema from '../../../cluster-config/schema.json' with { type: 'json' };
import { keysOf, valueAt } from '../../../src/config/reference.ts';

const keys = keysOf(schema);
export const configKeys = keys.map(({ path }) => path.join('.'));

/** A name in JavaScript, JSON or YAML that is given a value, or is a shorthand property. */
const property = (name: string) => `(?<![.\\w-])${name.replaceAll('.', '\\.')}(['"]?:|,| })`;

const commonNames = ['pauseSeconds', 'sharedHosts', 'kubeletPort'];

/** A common word such as `enabled` counts only inside its section, or behind it. */
function patternOf(path: string[]): RegExp {
  const [name = '', section] = path.toReversed();
  const isDistinct =
    /[A-Z]/.test(name) && !commonNames.includes(name) && keys.filter((key) => key.path.at(-1) === name).length === 1;
  if (isDistinct || !section) return new RegExp(`${property(name)}|\\.${name} = `);

  const inside = `(['"]?:| =)( ?\\{([^{}]|\\{[^{}]*\\})*?|(\\n|\\\\n) +)`;
  return new RegExp(`\\b${section}(${inside}${property(name)}|\\.${name} = )`);
}

const patterns = keys.map(({ path }) => ({ path, pattern: patternOf(path) }));

export function configKeysInText(text: string): string[] {
  // The configuration of docker-registry has a log level too.
  const own = text.includes('docker-registry') ? patterns.filter(({ path }) => path[0] !== 'log') : patterns;
  return own.filter(({ path, pattern }) => text.includes(path.at(-1)!) && pattern.test(text)).map(({ path }) => path.join('.'));
}

/** The keys that a configuration file's content sets to something other than the default. */
export function configKeysChanged(config: unknown): string[] {
  return keys
    .filter(
      ({ path, schema }) => valueAt(config, path) !== undefined && !isDeepStrictEqual(valueAt(config, path), schema.default),
    )
    .map(({ path }) => path.join('.'));
}

/** Those of `names` that a test changes in its AgentLab. */
export function agentOptionsInText(text: string, names: readonly string[]): string[] {
  const changes = (text.match(/(AgentLab\.open\(|assign\(\w+\.options, )\{[^;]*|\.options\.\w+ = /g) ?? []).join('\n');
  return names.filter((name) => new RegExp(`${property(name)}|\\.${name} = `).test(changes));
}

const variable = /\b(KONTIKI_\w+|NODE_(OPTIONS|COMPILE_CACHE|\w*(TLS|CERTS)\w*)|GOGC|GOMAXPROCS)(?==|: | (\?\?)?= )/g;
/** Only tests and the build of packages read these. */
const toolVariable = /^KONTIKI_(TEST|DEBIAN|SIGNING|WITHOUT)_/;

/** The variables of Kontiki, Node.js and Go that are given a value. */
export function variablesInText(text: string): string[] {
  return (text.match(variable) ?? []).filter((name) => !toolVariable.test(name));
}
