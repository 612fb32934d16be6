/** The outcomes that differ. docs/reference/kubernetes.md gives the reason for each, under "Differences on a node". */

const notShared = { kontiki: ['Running', 'MountNotShared'], kubernetes: ['CreateContainerError', 'Failed'] };

export const listedOutcomes: Record<string, { kontiki: unknown; kubernetes: unknown }> = {
  'the file of crlf': { kontiki: ['one\r\n', ''], kubernetes: ['one\n', ''] },
  'the file of terminal': { kontiki: ['one\r\ntwo\r\n', ''], kubernetes: ['one\ntwo\n', ''] },
  'logs crlf': { kontiki: 'TIME one\r\n', kubernetes: 'TIME one\n' },
  'logs terminal': { kontiki: 'TIME one\r\nTIME two\r\n', kubernetes: 'TIME one\nTIME two\n' },
  'the length of a long last line': { kontiki: 16_391, kubernetes: 7 },
  'an unfinished line of a running container': { kontiki: true, kubernetes: false },

  'user-with-group': { kontiki: '50\n', kubernetes: '1001\n' },
  'unknown-user': { kontiki: 'CreateContainerConfigError', kubernetes: 'CreateContainerError' },
  'mount-above-volume': { kontiki: '', kubernetes: 'data\n' },
  'file-as-volume': { kontiki: 'from the image\n', kubernetes: 'CreateContainerError' },
  'cgroups-as-volume': { kontiki: 'visible\n', kubernetes: '' },

  'private-hosttocontainer': notShared,
  'private-bidirectional': notShared,
};
