/** Generated descriptions of protobuf messages, for the decoder, the encoder and the generator. */
export interface ProtoField {
  number: number;
  type:
    | 'string'
    | 'bool'
    | 'int'
    | 'double'
    | 'bytes'
    | 'message'
    // Messages with a special JSON form:
    | 'quantity'
    | 'intOrString'
    | 'time'
    | 'microtime'
    | 'duration'
    /** Bytes that contain JSON. */
    | 'raw'
    /** A message that only wraps a list of strings. */
    | 'strings'
    | 'schemaOrBool'
    | 'schemaOrArray'
    | 'schemaOrStrings';
  container?: 'list' | 'map';
  /** A zero that was sent is kept. */
  pointer?: true;
  /** JSON has the field even when it is zero. */
  keepsZero?: true;
  /** The message's fields are inlined into the enclosing type. */
  inline?: true;
  /** The message's name, for example `core.v1.PodSpec`. */
  ref?: string;
}

/** Fields by their JSON name. */
export type ProtoMessage = Record<string, ProtoField>;
