/** Reads the files that the OpenID Connect settings name. */

import type { Files } from '../host/host.ts';
import { errorMessage } from '../lib/errors.ts';
import { NodeError } from '../lib/node-error.ts';
import { fileText } from '../lib/text/text-encoding.ts';
import type { OpenIdSettings } from '../machinery/settings/open-id.ts';
import type { NodeConfig } from './config.ts';

const refuse = (error: NodeError) => {
  throw error;
};

/**
 * Undefined when no provider is configured. `onUnreadable` gets NodeError 'InvalidConfig' when its certificates or the secret
 * cannot be read, and may continue: they are reread each time. By default the error is thrown.
 */
export function openIdSettings(
  files: Files,
  { openId }: Pick<NodeConfig, 'openId'>,
  onUnreadable: (error: NodeError) => void = refuse,
): OpenIdSettings | undefined {
  const { issuerUrl, clientId, clientSecret: secret, clientSecretFile, caFile: file, ...known } = openId;
  if (issuerUrl === undefined || clientId === undefined) return undefined;
  const read = (path: string): string => fileText(path, files.readBytes(path));
  const clientSecret = () => secret ?? read(clientSecretFile ?? '').trim();
  if (clientSecretFile !== undefined) {
    try {
      clientSecret();
    } catch (error) {
      const text = `cannot read openId.clientSecretFile ${clientSecretFile}: ${errorMessage(error)}`;
      onUnreadable(new NodeError('InvalidConfig', text, { file: clientSecretFile }, error));
    }
  }
  const rest = { ...known, ...((secret ?? clientSecretFile) !== undefined && { clientSecret }) };
  if (file === undefined) return { ...rest, issuerUrl, clientId };
  const ca = () => {
    const text = read(file);
    if (!/^-----BEGIN .*CERTIFICATE-----/m.test(text)) throw new Error('no PEM certificate found');
    return text;
  };
  try {
    ca();
  } catch (error) {
    onUnreadable(new NodeError('InvalidConfig', `cannot read openId.caFile ${file}: ${errorMessage(error)}`, { file }, error));
  }
  return { ...rest, issuerUrl, clientId, ca };
}
