// The messages that several pages use, in their JSON forms: bytes are base64, 64-bit numbers are
// strings, and empty values are left out.

export interface Header {
  cluster_id: string;
  member_id: string;
  revision: string;
  raft_term: string;
}

export interface KeyValue {
  key: string;
  value?: string;
  create_revision?: string;
  mod_revision: string;
  version?: string;
  lease?: string;
}

export interface RangeResponse {
  header: Header;
  kvs?: KeyValue[];
  more?: boolean;
  count?: string;
}

export interface TxnResponse {
  header: Header;
  succeeded?: boolean;
  responses?: { response_range?: RangeResponse; response_delete_range?: { deleted?: string } }[];
}

export interface WatchEvent {
  type?: "DELETE";
  kv: KeyValue;
  prev_kv?: KeyValue;
}

export interface WatchResponse {
  header: Header;
  created?: boolean;
  canceled?: boolean;
  cancel_reason?: string;
  compact_revision?: string;
  events?: WatchEvent[];
}

export interface Status {
  header: Header;
  leader?: string;
  isLearner?: boolean;
  dbSize?: string;
  dbSizeInUse?: string;
  dbSizeQuota?: string;
  /** Among others the alarms, in words. */
  errors?: string[];
}
