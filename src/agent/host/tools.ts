/** Programs (found by PATH) and data bundled in a Kontiki package (scripts/package/tools.ts). A checkout uses the host's. */
const folder = process.env.KONTIKI_TOOLS;

/** `machines` is the file's path on the host. */
export const toolData = (name: string, machines: string) => (folder ? `${folder}/share/${name}` : machines);

/** Header for a Perl program that other processes start, without the agent's environment. */
export const perlHead = folder ? `#!${folder}/bin/perl\nBEGIN { unshift @INC, '${folder}/share/perl' }\n` : '#!/usr/bin/perl\n';
