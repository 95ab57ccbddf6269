// Made from the Go types of the API by go generate ./ui; do not edit.

export interface Accounts {
  account: string;
  allow_setuid: boolean;
  allow_shared: boolean;
  codes?: Codes;
  first_id: number;
  last_id: number;
  rule: string;
  sentence: string;
}

export interface AccountsPatch {
  allow_setuid?: boolean | null;
  allow_shared?: boolean | null;
  first_id?: number;
  last_id?: number;
  rule?: string;
}

export interface ActionBody {
  cpus?: number | null;
  datasets?: Array<string> | null | null;
  device?: string;
  gpu_memory?: string;
  gpus?: number | null;
  memory?: string;
  nodes?: number;
  on_resume?: string;
  reason?: string;
  resume?: string;
  time_limit?: number | string | null;
  where?: Record<string, string> | null;
}

export interface AddRequest {
  active_environments?: Array<string> | null;
  after?: Array<number> | null;
  after_any?: Array<number> | null;
  after_failure?: Array<number> | null;
  code?: string;
  command?: Array<string> | null;
  config?: string;
  continue?: boolean;
  copy_within?: number | string | null;
  cpus?: number | null;
  datasets?: Array<string> | null;
  device?: string;
  env?: Record<string, string>;
  environment?: string;
  environment_snapshots?: Array<string> | null;
  exported?: Record<string, string>;
  files?: Record<string, string>;
  gpu_memory?: string;
  gpus?: number | null;
  hold?: boolean;
  hydra_sweep?: boolean;
  idle_limit?: number | string;
  image?: string;
  interactive?: boolean;
  key?: string;
  launcher?: string;
  lease?: string;
  local_data?: Array<string> | null;
  max_parallel?: number;
  memory?: string;
  name?: string;
  nodes?: number;
  notify?: Array<string> | null;
  notify_on?: Array<string> | null;
  on_contact_loss?: string;
  on_resume?: string;
  on_stall?: string;
  preemptible?: boolean;
  priority?: string;
  project?: string;
  resumable?: boolean | null;
  resume?: string;
  retries?: number | null;
  sbatch?: boolean;
  script?: string;
  search?: Array<string> | null;
  set?: Array<string> | null;
  stdin?: string;
  terminal?: Terminal | null;
  time_limit?: number | string;
  tty?: boolean;
  where?: Record<string, string>;
}

export interface Added {
  chosen_files?: Array<ChosenFile> | null;
  experiments: Array<Experiment> | null;
  filled?: Array<string> | null;
  inputs?: Array<Input> | null;
  job?: UpstreamJob | null;
  secrets: Array<ReceivedSecret> | null;
  snapshot?: Scan | null;
  supplied?: Array<string> | null;
  sweep: number | null;
  warnings?: Array<Problem> | null;
}

export interface Admission {
  role: "viewer" | "member" | "admin";
  who: string;
}

export interface Analysis {
  codes?: Codes;
  effects: Array<Effect> | null;
  groups: Array<SeedGroup> | null;
  next: NextSweep | null;
  notes: Array<string> | null;
  outcomes: Outcomes;
  seeds: Array<string> | null;
  tied: boolean;
  unexplained: number | null;
}

export interface Astray {
  experiment: number;
  gpu: number;
  holder?: number;
}

export interface AtRisk {
  bytes: number;
  code: number;
  codes?: Codes;
  experiments: Array<number> | null;
  largest: Array<RunAtRisk> | null;
  no_room: boolean;
  running: Array<number> | null;
  summary: string;
  trees: Array<TreeAtRisk> | null;
  unchecked: number;
}

export interface Attempt {
  added?: string;
  anew?: string;
  assigned_at: string;
  backfill: string;
  class: "" | "completed" | "user error" | "host OOM" | "GPU OOM" | "GPU fault" | "time limit" | "cancelled" | "preempted" | "node lost" | "supervisor lost" | "start failed" | "disk full" | "neighbor" | "stalled" | "paused";
  clean?: string;
  codes?: Codes;
  displaced?: string;
  ended_at: string | null;
  evidence?: string;
  exit_code: number | null;
  frozen_since: string | null;
  given_up_at?: string | null;
  gpus: Array<string> | null;
  kit_code: string;
  logs?: Array<string> | null;
  node: string;
  node_id: string;
  number: number;
  origin?: string;
  outside?: Array<string> | null;
  outside_guessed?: Array<string> | null;
  parts: Array<Part> | null;
  resources?: Resources | null;
  restored?: Restored | null;
  resumed: CheckpointRef | null;
  saves_outside?: boolean;
  sentence: string;
  share: number;
  stalled?: boolean;
  started_at: string | null;
  state: string;
  takeover?: Takeover | null;
  token: string;
  verdict?: string;
}

export interface Audit {
  entries: Array<AuditEntry> | null;
  next: string;
}

export interface AuditEntry {
  assistant?: string;
  at: string;
  by: string;
  codes?: Codes;
  experiment?: number;
  index: number;
  refused: boolean;
  sentence: string;
  what: string;
}

export interface Availability {
  free: Array<FreeGPUs> | null;
  now: string;
}

export interface Best {
  experiment: number;
  failed: boolean;
  name: string;
  value: number;
}

export interface BestSoFar {
  earlier: number;
  experiment: number;
  value: number;
}

export interface BestTrial {
  failed: boolean;
  id: number;
  name: string;
  params: Record<string, unknown>;
  value: number | null;
}

export interface BulkRequest {
  action: string;
  cpus?: number | null;
  datasets?: Array<string> | null | null;
  device?: string;
  gpu_memory?: string;
  gpus?: number | null;
  hold?: boolean;
  ids?: Array<number> | null;
  memory?: string;
  move?: MoveRequest | null;
  nodes?: number;
  on_resume?: string;
  patch?: Patch | null;
  reason?: Message;
  resume?: string;
  select?: BulkSelect | null;
  time_limit?: number | string | null;
  where?: Record<string, string> | null;
}

export interface BulkSelect {
  ids?: Array<number> | null;
  mine?: boolean;
  older_than?: number | string;
  project?: string;
  status?: Array<"pending" | "running" | "completed" | "failed" | "cancelled" | "held"> | null;
  sweep?: number;
  text?: string;
  user?: string;
  zone?: string;
}

export interface CPU {
  cores: number;
  load: number;
  utilization: number;
}

export interface Changed {
  codes?: Codes;
  experiments: Array<number> | null;
  message: string;
  unchanged: Array<Unchanged> | null;
  warnings?: Array<Problem> | null;
}

export interface Check {
  findings: Array<Finding> | null;
  ok: boolean;
}

export interface Checked {
  count: number;
  doubts?: Array<Problem> | null;
  experiments: Array<PreviewItem> | null;
  filled?: Array<string> | null;
  fits: Fits | null;
  hydra_sweep?: Proposal | null;
  mistake?: Problem | null;
  name: string;
  problem?: Error | null;
  project: string;
  proposal: Proposal | null;
  search: Search | null;
  secrets: Array<ReceivedSecret> | null;
  spec: Spec;
  supplied?: Array<string> | null;
  warnings: Array<Problem> | null;
}

export interface Checkpoint {
  at: string;
  attempt: number;
  digest: string;
  files: number;
  node: string;
  node_id: string;
  path: string;
  seq: number;
  size: number;
  token: string;
}

export interface CheckpointFile {
  bytes: number;
  codes?: Codes;
  path: string;
  reason?: string;
}

export interface CheckpointRef {
  attempt: number;
  seq: number;
  token: string;
}

export interface CheckpointsAnswer {
  checkpoints: Array<Checkpoint> | null;
}

export interface ChosenFile {
  codes?: Codes;
  experiment: number;
  name: string;
  path: string;
  reason: string;
  source?: string;
}

export interface CloneRequest {
  active_environments?: Array<string> | null;
  after?: Array<number> | null;
  after_any?: Array<number> | null;
  after_failure?: Array<number> | null;
  code?: string;
  command?: Array<string> | null;
  config?: string;
  continue?: boolean;
  copy_within?: number | string | null;
  cpus?: number | null;
  datasets?: Array<string> | null;
  device?: string;
  env?: Record<string, string>;
  environment?: string;
  environment_snapshots?: Array<string> | null;
  exported?: Record<string, string>;
  files?: Record<string, string>;
  gpu_memory?: string;
  gpus?: number | null;
  hold?: boolean;
  hydra_sweep?: boolean;
  idle_limit?: number | string;
  image?: string;
  interactive?: boolean;
  keep_env?: Array<string> | null;
  key?: string;
  launcher?: string;
  lease?: string;
  local_data?: Array<string> | null;
  max_parallel?: number;
  memory?: string;
  name?: string;
  nodes?: number;
  notify?: Array<string> | null;
  notify_on?: Array<string> | null;
  on_contact_loss?: string;
  on_resume?: string;
  on_stall?: string;
  preemptible?: boolean;
  priority?: string;
  project?: string;
  resumable?: boolean | null;
  resume?: string;
  retries?: number | null;
  sbatch?: boolean;
  script?: string;
  search?: Array<string> | null;
  set?: Array<string> | null;
  stdin?: string;
  terminal?: Terminal | null;
  time_limit?: number | string;
  tty?: boolean;
  where?: Record<string, string>;
}

export interface ClusterNode {
  clock_ahead_s: number;
  closed?: Array<string> | null;
  disk: string;
  draining: boolean;
  gossip: string;
  gpus: number;
  http: string;
  id: string;
  joined_at: string;
  last_heard_s: number | null;
  mesh: string;
  name: string;
  no_exec: boolean;
  no_ui: boolean;
  replica: string;
  replica_matched_at: string | null;
  role: string;
  state: string;
  stuck: boolean;
  sync_p99_s: number;
  version: string;
}

export interface ClusterStatus {
  accounts: Accounts;
  advice?: Array<string> | null;
  answered: NodeRef;
  as_of: string | null;
  codes?: Codes;
  epoch: number;
  health: string;
  id: string;
  index: number;
  leader: NodeRef | null;
  name: string;
  next_state_version: number;
  no_room: string;
  nodes: Array<ClusterNode> | null;
  note: string;
  problems?: Array<string> | null;
  state_version: number;
  term: number;
  tolerates: number;
  trouble: string;
  url?: string;
  versions: Array<string> | null;
  voters: number;
  waits_for: string;
}

export interface CodeChange {
  added: number;
  change: string;
  patch: string;
  path: string;
  removed: number;
}

export interface CodeDiff {
  a: string;
  b: string;
  codes?: Codes;
  files: Array<CodeChange> | null;
  more: number;
  same: boolean;
}

export interface CodeFile {
  executable?: boolean;
  link?: string;
  modified?: number;
  path: string;
  sha256: string;
  size: number;
}

export interface CodeGap {
  have: number;
  sha256: string;
}

export interface CodeShipped {
  digest: string;
  missing: Array<CodeGap> | null;
}

export interface CodeSnapshot {
  branch: string;
  changed: number;
  commit: string;
  diff: string;
  files: Array<CodeFile> | null;
  owner?: string;
}

export type Codes = Record<string, Message>;

export interface ComparedPart {
  codes?: Codes;
  keys: Array<string> | null;
  kind: string;
  notes: Array<string> | null;
  same: Record<string, unknown>;
  variants: Array<Variant> | null;
  verdict: string;
}

export interface Comparison {
  runs: Array<Metrics> | null;
}

export interface Condition {
  codes?: Codes;
  message: string;
  remedy?: string;
  severity: string;
  type: string;
}

export interface ConfigKey {
  codes?: Codes;
  key: string;
  meaning: string;
  values: string;
}

export interface ConfigKeys {
  kit: Record<string, Array<string> | null>;
  options: Array<ConfigKey> | null;
}

export interface Confusion {
  accuracy: number | null;
  cells: Array<ConfusionCell> | null;
  classes: Array<string> | null;
}

export interface ConfusionCell {
  actual: number;
  count: number;
  predicted: number;
}

export interface Continues {
  attempt: number;
  experiment: number;
  started_over: boolean;
}

export interface Dataset {
  boot_id?: string;
  codes?: Codes;
  hub: string;
  lab: boolean;
  mark?: string;
  may_change: boolean;
  name: string;
  node: string;
  owner: string;
  path: string;
  problem: string;
  projects: Array<string> | null;
  ref: string;
  versions: Array<DatasetVersion> | null;
  warnings?: Array<string> | null;
}

export interface DatasetCopies {
  nodes?: Array<string> | null;
  version?: number;
}

export interface DatasetRequest {
  lab?: boolean;
  name: string;
  node?: string;
  path: string;
  projects?: Array<string> | null;
}

export interface DatasetSharing {
  add?: Array<string> | null;
  lab?: boolean | null;
  private?: boolean;
  remove?: Array<string> | null;
}

export interface DatasetUpdate {
  node?: string;
  path?: string;
}

export interface DatasetVersion {
  bytes: number;
  created_at: string;
  files: number;
  holders: Array<TreeHolder> | null;
  tree: string;
  version: number;
}

export interface DatasetsAnswer {
  datasets: Array<Dataset> | null;
  environments: Array<EnvironmentSnapshot> | null;
  machines: Array<MachineCache> | null;
}

export interface DeleteCheckpointsRequest {
  dry_run?: boolean;
  ids?: Array<number> | null;
  listed?: string;
  select?: BulkSelect | null;
  spare_kept?: boolean;
}

export interface DeleteRequest {
  dry_run?: boolean;
  ids?: Array<number> | null;
  select?: BulkSelect | null;
  spare_kept?: boolean;
}

export interface Deleted {
  best?: Array<number> | null;
  bytes: number;
  code_bytes?: number;
  codes?: Codes;
  environment_bytes?: number;
  experiments: Array<number> | null;
  keep?: Array<number> | null;
  message: string;
  unchanged: Array<Unchanged> | null;
  warnings?: Array<Problem> | null;
}

export interface DeletedCheckpoints {
  best?: Array<number> | null;
  bytes: number;
  code_bytes?: number;
  codes?: Codes;
  environment_bytes?: number;
  experiments: Array<number> | null;
  keep?: Array<number> | null;
  listed: string;
  message: string;
  runs: Array<RunCheckpoints> | null;
  unchanged: Array<Unchanged> | null;
  warnings?: Array<Problem> | null;
}

export interface Delivery {
  address: string;
  mail_from: string;
  mail_server: string;
}

export interface DeliveryPatch {
  address?: string | null;
  mail_from?: string | null;
  mail_server?: string | null;
}

export interface Detail {
  attempt: number;
  attempts: Array<Attempt> | null;
  cancelling: boolean;
  checkpoints: Array<Checkpoint> | null;
  class: "" | "completed" | "user error" | "host OOM" | "GPU OOM" | "GPU fault" | "time limit" | "cancelled" | "preempted" | "node lost" | "supervisor lost" | "start failed" | "disk full" | "neighbor" | "stalled" | "paused";
  codes?: Codes;
  command_line?: string;
  conditions?: Array<Condition> | null;
  config: string;
  continues?: Continues | null;
  created_at: string;
  data_history?: Array<string> | null;
  disk_bytes: number;
  ended_at: string | null;
  error_line: string;
  exit_code: number | null;
  expected_end: Estimate | null;
  expected_start: Estimate | null;
  files_deleted: FilesDeleted | null;
  files_expire_at: string | null;
  files_kept_for: string;
  files_lost?: string;
  frozen_since: string | null;
  gpu_count?: number;
  gpu_seconds: number | null;
  gpus: Array<string> | null;
  hidden: boolean;
  id: number;
  idle_gpu_seconds: number | null | null;
  if_interrupted?: IfInterrupted | null;
  index: number;
  label?: string;
  like?: number;
  loader_wait?: LoaderWait | null;
  message: string;
  metrics: Record<string, Value>;
  mismatches?: Array<Mismatch> | null;
  name: string;
  newer_datasets?: Array<string> | null;
  node: string;
  node_id: string;
  nodes: Array<string> | null;
  notes: string;
  order: number;
  params: Record<string, unknown>;
  paused: Pause | null;
  pauses: number;
  pausing: Pause | null;
  position: number;
  priority: "low" | "normal" | "high" | "urgent";
  progress: Progress | null;
  project: string;
  protection?: Protection | null;
  reason: string;
  received?: Record<string, unknown>;
  rerun_of: number | null;
  restart?: Restart | null;
  result: Result | null;
  resumable: Resumable;
  secrets: Array<ReceivedSecret> | null;
  sort_value?: string;
  spec: Spec;
  started_at: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  stopped_early: boolean;
  sweep: number | null;
  tags: Array<string> | null;
  tail: string;
  timeline: Array<Moment> | null;
  training_count?: number;
  trainings?: Array<Training> | null;
  transfer?: Transfer | null;
  user: string;
  waited_seconds: number | null;
  work_dir?: string;
}

export interface Device {
  account?: string;
  astray?: Array<Astray> | null;
  codes?: Codes;
  cpu: CPU;
  cpu_slots: number;
  disk: Space;
  disk_state: string;
  draining: boolean;
  faults: Array<string> | null;
  frozen: Array<Frozen> | null;
  gpus: Array<GPU> | null;
  id: string;
  incoming?: Array<Incoming> | null;
  kit_code: string;
  labels: Record<string, string>;
  last_heard_s: number | null;
  memory: Space;
  name: string;
  no_exec: boolean;
  running: Array<number> | null;
  state: string;
  strays: Array<Stray> | null;
  unsaved?: Array<Unsaved> | null;
  usage?: Array<RunResources> | null;
  version: string;
  warnings: Array<string> | null;
}

export interface DevicesAnswer {
  devices: Array<Device> | null;
}

export interface Diff {
  a: number;
  b: number;
  best: DiffValue | null;
  code: CodeDiff;
  codes?: Codes;
  config: Array<DiffValue> | null;
  interrupted?: string;
  machine: Array<DiffValue> | null;
  notes: Array<string> | null;
  parts: Array<ComparedPart> | null;
  results: Array<DiffValue> | null;
}

export interface DiffValue {
  a: string;
  b: string;
  codes?: Codes;
  key: string;
}

export interface Differences {
  keys: Array<string> | null;
  runs: Array<Different> | null;
  same: Record<string, unknown>;
}

export interface Different {
  experiment: number;
  values: Record<string, unknown>;
}

export interface Directory {
  except?: Array<string> | null;
  file?: boolean;
  links?: Record<string, string>;
  only?: Array<string> | null;
  path: string;
}

export interface DiskOwner {
  bytes: number;
  name: string;
}

export interface DiskParts {
  code: number;
  datasets: number;
  environments: number;
  runs: number;
}

export interface DiskUse {
  copies: number;
  datasets: number;
  downloads?: number;
  environments: number;
  floor: number;
  free: number;
  no_inodes?: boolean;
  other: number;
  run_files: number;
  state: string;
  total: number;
}

export interface Draft {
  code: string;
  code_summary: string;
  codes?: Codes;
  config: string;
  count: number;
  env: Array<string> | null;
  name: string;
  own: boolean;
  secrets: Array<string> | null;
  sweep: number | null;
  unknown: Array<string> | null;
  user: string;
}

export interface DrainBody {
  now?: boolean;
}

export interface Effect {
  high: number;
  key: string;
  levels: Array<EffectLevel> | null;
  log: boolean;
  low: number;
  share: number;
  verdict: string;
  with: Array<string> | null;
}

export interface EffectLevel {
  deviation: number | null;
  mean: number | null;
  outcomes: Outcomes;
  to?: number | null;
  value: unknown;
}

export interface EndedEvent {
  attempt: number;
  class: "" | "completed" | "user error" | "host OOM" | "GPU OOM" | "GPU fault" | "time limit" | "cancelled" | "preempted" | "node lost" | "supervisor lost" | "start failed" | "disk full" | "neighbor" | "stalled" | "paused";
  codes?: Codes;
  ended_at: string;
  exit_code: number | null;
  experiment: number;
  final: boolean;
  index: number;
  name: string;
  project: string;
  sentence: string;
  started_at: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  user: string;
}

export interface EnvironmentSnapshot {
  bytes: number;
  created_at: string;
  files: number;
  holders: Array<TreeHolder> | null;
  owner: string;
  path: string;
  source?: string;
  tree: string;
}

export interface Error {
  codes?: Codes;
  detail: string;
  errors?: Array<Problem> | null;
  help?: string;
  hint?: string;
  key?: string;
  scan?: Scan | null;
  status: number;
  title: string;
  type: string;
}

export interface Estimate {
  at: string;
  basis: string;
  codes?: Codes;
  earliest: string | null;
  latest: string | null;
  overrun: boolean;
  seconds: number;
}

export interface ExecRequest {
  command: Array<string> | null;
  rank?: number;
  stdin?: string;
  timeout?: number;
}

export interface ExecResult {
  exit_code: number;
  interrupted: boolean;
  stderr: string;
  stdout: string;
  timed_out: boolean;
  truncated: boolean;
}

export interface Experiment {
  attempt: number;
  cancelling: boolean;
  class: "" | "completed" | "user error" | "host OOM" | "GPU OOM" | "GPU fault" | "time limit" | "cancelled" | "preempted" | "node lost" | "supervisor lost" | "start failed" | "disk full" | "neighbor" | "stalled" | "paused";
  codes?: Codes;
  conditions?: Array<Condition> | null;
  continues?: Continues | null;
  created_at: string;
  disk_bytes: number;
  ended_at: string | null;
  error_line: string;
  exit_code: number | null;
  expected_end: Estimate | null;
  expected_start: Estimate | null;
  files_deleted: FilesDeleted | null;
  files_expire_at: string | null;
  files_kept_for: string;
  frozen_since: string | null;
  gpu_count?: number;
  gpu_seconds: number | null;
  gpus: Array<string> | null;
  hidden: boolean;
  id: number;
  idle_gpu_seconds: number | null | null;
  index: number;
  label?: string;
  loader_wait?: LoaderWait | null;
  message: string;
  metrics: Record<string, Value>;
  name: string;
  node: string;
  node_id: string;
  nodes: Array<string> | null;
  notes: string;
  order: number;
  params: Record<string, unknown>;
  paused: Pause | null;
  pauses: number;
  pausing: Pause | null;
  position: number;
  priority: "low" | "normal" | "high" | "urgent";
  progress: Progress | null;
  project: string;
  reason: string;
  restart?: Restart | null;
  result: Result | null;
  sort_value?: string;
  started_at: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  stopped_early: boolean;
  sweep: number | null;
  tags: Array<string> | null;
  training_count?: number;
  transfer?: Transfer | null;
  user: string;
  waited_seconds: number | null;
}

export interface ExperimentsEvent {
  experiments: Array<Experiment> | null;
}

export interface Expiring {
  at: string;
  bytes: number;
  runs: number;
}

export interface Explanation {
  activity?: string;
  blocking: Array<number> | null;
  codes?: Codes;
  conditions?: Array<Condition> | null;
  estimate: Estimate | null;
  gpus: Array<GPUReason> | null;
  has_stacks?: boolean;
  hints: Array<string> | null;
  id: number;
  left: Estimate | null;
  line: number;
  no_estimate?: string;
  nodes: Array<NodeReason> | null;
  overrun?: boolean;
  paused?: Pause | null;
  sentence: string;
  start: string;
  starts_by: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  summary: string;
  transfer?: Transfer | null;
  waited: Array<string> | null;
}

export interface ExtendRequest {
  key?: string;
  trials: number;
}

export interface FilesDeleted {
  at: string;
  by: string;
  bytes: number;
  codes?: Codes;
  sentence: string;
}

export interface Finding {
  check: string;
  codes?: Codes;
  detail: string;
  fix?: string;
  machine?: string;
  ok: boolean;
  skipped?: boolean;
  warning?: boolean;
}

export interface FitOn {
  count: number;
  gpus: Array<number> | null;
  name: string;
  node: string;
}

export interface Fits {
  backfilled: boolean;
  codes?: Codes;
  expected_start: Estimate | null;
  now: number;
  on: Array<FitOn> | null;
  waiting: string;
}

export interface FreeGPUs {
  from: Estimate | null;
  gpus: number;
}

export interface Frozen {
  experiment: number;
  lease_s: number;
  presumed: boolean;
  since: string;
  token: string;
}

export interface GPU {
  capability?: string;
  experiment: number | null;
  holders: Array<Holder> | null;
  index: number;
  kept: Kept | null;
  memory_total: number;
  memory_used: number;
  name: string;
  outside?: OutsideUse | null;
  power: number;
  processes: Array<GPUProcess> | null;
  shared_memory?: boolean;
  state: string;
  temperature: number;
  utilization: number;
  utilization_unknown?: boolean;
  uuid: string;
}

export interface GPUHistory {
  index: number;
  memory_used: Array<number | null> | null;
  name: string;
  power: Array<number | null> | null;
  temperature: Array<number | null> | null;
  utilization: Array<number | null> | null;
  uuid: string;
}

export interface GPUProcess {
  experiment?: number;
  harmless?: boolean;
  memory: number;
  name: string;
  pid: number;
  user: string;
}

export interface GPUReason {
  code: string;
  codes?: Codes;
  experiment: number | null;
  gpu: string;
  index: number;
  kept: Kept | null;
  model: string;
  name: string;
  node: string;
  sentence: string;
}

export interface GPUTimeline {
  gpu: string;
  index: number;
  kept: Kept | null;
  model: string;
  name: string;
  node: string;
  past?: Array<Span> | null;
  spans: Array<Span> | null;
  state: string;
}

export interface Handover {
  done: number;
  left: AtRisk;
  open: number;
  single_copy?: AtRisk | null;
  state: string;
  total: number;
}

export interface Hello {
  answering: number;
  health: string;
  index: number;
  leader: string | null;
  node: string;
  now: string;
  peers: Array<Peer> | null;
  resumed: boolean;
  term: number;
  version: string;
  voters: number;
}

export interface History {
  cpu: Array<number | null> | null;
  gpus: Array<GPUHistory> | null;
  memory: Array<number | null> | null;
  name: string;
  node: string;
  times: Array<number | null> | null;
}

export interface Holder {
  experiment: number;
  share: number;
  user: string;
}

export interface IdentityProvider {
  address: string;
  admit: Array<Admission> | null;
  authorities?: string;
  claim: string;
  client_id: string;
  client_secret?: string;
  issuer: string;
  redirects?: Array<string> | null;
  title: string;
  trust_email: boolean;
}

export interface IfInterrupted {
  codes?: Codes;
  command?: string;
  sentence: string;
}

export interface ImportRequest {
  dir: string;
  dry_run?: boolean;
  project?: string;
}

export interface Imported {
  bytes: number;
  codes?: Codes;
  experiment: number;
  files: number;
  message: string;
  outcome: string;
  project: string;
  run: string;
  state: string;
  warning?: string;
}

export interface Incoming {
  done: number;
  fraction: number;
  left_s: number | null;
  rate: number;
  total: number;
  tree: string;
}

export interface Input {
  dataset?: string;
  hub?: string;
  kind: string;
  latest?: boolean;
  path: string;
  subdirectory?: string;
  tree: string;
  version?: number;
}

export interface Inside {
  experiment: number;
  node: string;
  rank: number;
}

export interface Invitation {
  closed?: Problem | null;
  expires: string;
  id: string;
  role: "viewer" | "member" | "admin";
  url: string;
  user: string;
}

export interface InviteRequest {
  again?: boolean;
  role?: "viewer" | "member" | "admin";
  ttl?: number | string;
  user: string;
}

export interface JoinRequest {
  peer: string;
  token: string;
}

export interface KeepAnswer {
  keep: string;
}

export interface KeepPatch {
  keep: string;
}

export interface Kept {
  experiment?: number;
  from: string | null;
  reservation?: number;
  until: string | null;
  user: string;
}

export interface Latest {
  diverged: boolean;
  ended_at: string;
  experiment: number;
  name: string;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  value: number | null;
}

export interface LeftBehind {
  cause: string;
  name: string;
}

export interface LikeRequest {
  active_environments?: Array<string> | null;
  after?: Array<number> | null;
  after_any?: Array<number> | null;
  after_failure?: Array<number> | null;
  code?: string;
  command?: Array<string> | null;
  config?: string;
  continue?: boolean;
  copy_within?: number | string | null;
  cpus?: number | null;
  datasets?: Array<string> | null;
  device?: string;
  env?: Record<string, string>;
  environment?: string;
  environment_snapshots?: Array<string> | null;
  exported?: Record<string, string>;
  files?: Record<string, string>;
  gpu_memory?: string;
  gpus?: number | null;
  hold?: boolean;
  hydra_sweep?: boolean;
  idle_limit?: number | string;
  image?: string;
  interactive?: boolean;
  key?: string;
  launcher?: string;
  lease?: string;
  local_data?: Array<string> | null;
  max_parallel?: number;
  memory?: string;
  name?: string;
  nodes?: number;
  notify?: Array<string> | null;
  notify_on?: Array<string> | null;
  on_contact_loss?: string;
  on_resume?: string;
  on_stall?: string;
  preemptible?: boolean;
  priority?: string;
  project?: string;
  resumable?: boolean | null;
  resume?: string;
  retries?: number | null;
  sbatch?: boolean;
  script?: string;
  search?: Array<string> | null;
  set?: Array<string> | null;
  stdin?: string;
  terminal?: Terminal | null;
  time_limit?: number | string;
  tty?: boolean;
  where?: Record<string, string>;
}

export interface Limit {
  disk: LimitOf;
  disk_parts?: DiskParts;
  everyone: boolean;
  gpus: LimitOf;
  high: boolean;
  project: string;
  set: Array<string> | null;
  urgent: boolean;
  user: string;
  waiting: LimitOf;
}

export interface LimitOf {
  limit: number | null;
  used: number | null;
}

export interface LimitPatch {
  disk?: number | null;
  everyone?: boolean;
  gpus?: number | null;
  high?: boolean | null;
  project?: string;
  unset?: Array<string> | null;
  urgent?: boolean | null;
  user?: string;
  waiting?: number | null;
}

export interface LimitsAnswer {
  limits: Array<Limit> | null;
}

export interface ListedInput {
  codes?: Codes;
  dataset?: Input | null;
  kind: string;
  name: string;
  sentence: string;
  way: string;
}

export interface LoaderWait {
  codes?: Codes;
  fraction: number;
  gpu_utilization: number;
  limit: string;
  sentence: string;
  workers: number;
}

export interface Located {
  attempt: number;
  codes?: Codes;
  experiment: number;
  guessed: boolean;
  path: string;
  problem?: Error | null;
  reason: string;
  url: string;
}

export interface LogFound {
  count: number;
  epochs?: Array<number> | null;
  from: number;
  lines: Array<number> | null;
  newlines: number;
  next: number;
  size: number;
}

export interface LogLines {
  attempt: number;
  ended: boolean;
  from: number;
  lines: Array<number> | null;
  next: number;
  size: number;
}

export interface LogTime {
  at: string | null;
  end: number;
}

export interface LogTimes {
  attempt: number;
  ended: boolean;
  recorded: boolean;
  times: Array<LogTime> | null;
}

export interface MachineCache {
  limit: number;
  node: string;
  online: boolean;
  used: number;
}

export interface MachineStorage {
  advice?: string;
  at_risk: AtRisk;
  codes?: Codes;
  disk: DiskUse | null;
  downloads?: Array<DiskOwner> | null;
  node: string;
  node_id: string;
  outside?: Array<number> | null;
  uncopied?: string;
}

export interface Me {
  experiment?: number;
  expires: string | null;
  high: boolean;
  role: "viewer" | "member" | "admin";
  token: string;
  urgent: boolean;
  user: string;
}

export interface MeanTable {
  at: string;
  by: Array<string> | null;
  caption: Array<string> | null;
  codes?: Codes;
  columns: Array<TableColumn> | null;
  keys: Array<string> | null;
  metrics: Array<string> | null;
  notes: Array<string> | null;
  ranking: Ranking | null;
  rows: Array<TableRow> | null;
  text?: string;
}

export interface Media {
  codes?: Codes;
  experiment: number;
  listing: boolean;
  note: string;
  series: Array<MediaSeries> | null;
}

export interface MediaComparison {
  runs: Array<Media> | null;
}

export interface MediaFile {
  attempt: number;
  modified_at: string;
  path: string;
  sample: string;
  size: number;
  step: number;
}

export interface MediaFiles {
  files: Array<MediaFile> | null;
  total: number;
}

export interface MediaSeries {
  axis: string;
  dir: string;
  files: number;
  id: string;
  kind: string;
  newest: MediaFile;
  sample_count: number;
  samples: Array<string> | null;
  steps: Array<number> | null;
}

export type Message = string | { args?: Record<string, unknown>; code: string; };

export interface MessageAnswer {
  codes?: Codes;
  lost?: AtRisk | null;
  message: string;
  removal?: UserRemoval | null;
  single_copy?: AtRisk | null;
  uncopied?: string;
}

export interface MetricNote {
  codes?: Codes;
  line?: number;
  text: string;
}

export interface MetricSeries {
  best_so_far?: boolean;
  count: number;
  diverged?: number | null | null;
  file: string;
  first_step: number | null;
  gaps?: number;
  in_epochs?: boolean;
  key: string;
  last: number | null;
  last_step: number | null;
  least: number | null;
  least_step: number | null;
  max?: Array<number | null> | null;
  mean?: Array<number | null> | null;
  min?: Array<number | null> | null;
  most: number | null;
  most_step: number | null;
  name?: string;
  partial?: boolean;
  smooth?: Array<number | null> | null;
  split?: string;
  steps?: Array<number | null> | null;
  training?: number;
  values?: Array<number | null> | null;
  wall?: Array<number | null> | null;
}

export interface Metrics {
  attempt: number;
  attempts?: Array<number> | null;
  codes?: Codes;
  error?: string;
  experiment: number;
  notes?: Array<MetricNote> | null;
  series: Array<MetricSeries> | null;
}

export interface Mismatch {
  codes?: Codes;
  key: string;
  received: string | null;
  sentence: string;
  submitted: string;
}

export interface Moment {
  at: string;
  codes?: Codes;
  what: string;
}

export interface MoveRequest {
  before?: number;
  to?: string;
}

export interface Moved {
  codes?: Codes;
  count: number;
  experiments: Array<number> | null;
  message: string;
  overtaken: Array<number> | null;
  unchanged: Array<Unchanged> | null;
  warnings?: Array<Problem> | null;
}

export interface NewToken {
  expires: string | null;
  id: string;
  install?: string;
  login?: string;
  role?: "viewer" | "member" | "admin";
  token: string;
}

export interface NextKey {
  around: number;
  edge: string;
  key: string;
  values: Array<number> | null;
}

export interface NextSweep {
  count: number;
  experiment: number;
  keys: Array<NextKey> | null;
  kind: string;
  set: Array<string> | null;
}

export interface NodeReason {
  codes?: Codes;
  name: string;
  node: string;
  sentence: string;
}

export interface NodeRef {
  id: string;
  name: string;
}

export interface NotificationTest {
  id?: string;
  url?: string;
}

export interface Notifications {
  delivery: Delivery;
  subscriptions: Array<Subscription> | null;
}

export interface Outcomes {
  completed: number;
  diverged: number;
  interrupted: number;
  left_out: number;
  open: number;
  stopped: number;
}

export interface OutsideUse {
  free_in_s: number;
  guessed?: boolean;
  users: Array<string> | null;
}

export interface OwnData {
  at: string;
  path: string;
}

export interface OwnTokenRequest {
  role?: "viewer" | "member" | "admin";
  ttl?: number | string;
}

export interface Owned {
  datasets: Array<string> | null;
  environments: Array<string> | null;
  private_projects: Array<string> | null;
  public_projects: Array<string> | null;
}

export interface PRCurve {
  ap: number;
  class: string;
  precision: Array<number> | null;
  recall: Array<number> | null;
}

export interface Part {
  class: "" | "completed" | "user error" | "host OOM" | "GPU OOM" | "GPU fault" | "time limit" | "cancelled" | "preempted" | "node lost" | "supervisor lost" | "start failed" | "disk full" | "neighbor" | "stalled" | "paused";
  codes?: Codes;
  ended_at: string | null;
  exit_code: number | null;
  gpus: Array<string> | null;
  node: string;
  node_id: string;
  rank: number;
  resources?: Resources | null;
  sentence: string;
  started_at: string | null;
  state: string;
}

export interface Patch {
  add_tags?: Array<string> | null | null;
  name?: string | null;
  notes?: string | null;
  on_resume?: string | null;
  order?: Array<number> | null | null;
  priority?: string | null;
  project?: string | null;
  remove_tags?: Array<string> | null | null;
  resumable?: string | null;
  tags?: Array<string> | null | null;
  time_limit?: number | string | null;
}

export interface Pause {
  codes?: Codes;
  for: number;
  reason: string;
  since: string;
}

export interface Peer {
  name: string;
  url: string;
}

export interface PortAnswer {
  listens: boolean;
  port: number;
}

export interface Preview {
  count: number;
  doubts?: Array<Problem> | null;
  experiments: Array<PreviewItem> | null;
  filled?: Array<string> | null;
  fits: Fits | null;
  hydra_sweep?: Proposal | null;
  mistake?: Problem | null;
  name: string;
  project: string;
  proposal: Proposal | null;
  search: Search | null;
  secrets: Array<ReceivedSecret> | null;
  spec: Spec;
  supplied?: Array<string> | null;
  warnings: Array<Problem> | null;
}

export interface PreviewItem {
  command: Array<string> | null;
  config: string;
  ordinal: number;
  params: Record<string, unknown>;
}

export interface Problem {
  codes?: Codes;
  column: number;
  hint?: string;
  key: string;
  line: number;
  message: string;
}

export interface Program {
  newest: number;
  node: string;
  oldest: number;
  platform: string;
  sha256: string;
  version: string;
}

export interface ProgramOf {
  codes?: Codes;
  file: string;
  node: string;
  obstacle: string;
  platform: string;
  prepared: Program | null;
  prepared_file: string;
  ready: boolean;
  sha256: string;
  upgrade: Upgraded | null;
  version: string;
}

export interface ProgramStep {
  program: Program;
  replace: boolean;
}

export interface Progress {
  basis: string;
  codes?: Codes;
  epoch: number;
  epochs: number;
  fraction: number;
  left_s: number | null;
  slow?: Slowdown | null;
  stall?: Stall | null;
}

export interface Project {
  activity: Array<number> | null;
  best: Best | null;
  counts: Record<string, number>;
  disk_bytes: number;
  environment?: string;
  experiments: number;
  expiring: Expiring | null;
  first_at: string;
  goal: string;
  keep: string;
  keep_default: string;
  last_at: string;
  latest: Latest | null;
  metric: string;
  metrics: Array<string> | null;
  name: string;
  notes: string;
  on_resume?: string;
  own_goals?: Array<string> | null;
  owner: string;
  personal?: boolean;
  preview?: RulesPreview | null;
  private: boolean;
  ranking: Ranking | null;
  readers: Array<string> | null;
  records: Array<BestSoFar> | null;
  rereading?: number;
  rules?: Array<string> | null;
  shares_code?: boolean;
  sweep: Sweep | null;
  tags: Array<string> | null;
  top: Best | null;
  users: Array<string> | null;
  warnings?: Array<Problem> | null;
}

export interface ProjectPatch {
  add_rules?: Array<string> | null | null;
  add_tags?: Array<string> | null | null;
  environment?: string | null;
  goal?: string | null;
  keep?: string | null;
  metric?: string | null;
  notes?: string | null;
  on_resume?: string | null;
  remove_rules?: Array<string> | null | null;
  remove_tags?: Array<string> | null | null;
  share_code?: boolean | null;
  tags?: Array<string> | null | null;
}

export interface ProjectsAnswer {
  projects: Array<Project> | null;
}

export interface Proposal {
  changes: Array<string> | null;
  config: string;
}

export interface Protection {
  copy_within_s: number;
  newest_at: string;
  saved_at: string | null;
}

export interface Queue {
  counts: Record<string, number>;
  experiments: Array<Experiment> | null;
  next: string;
  paused: number;
  since?: string | null;
  until?: string | null;
}

export interface QueueEvent {
  lines: Array<string> | null;
}

export interface Ranking {
  fallback: boolean;
  goal: string;
  guessed: boolean;
  metric: string;
  skipped?: string;
}

export interface Rates {
  high: number;
  resumable: number;
}

export interface Reach {
  node: string;
  now: string;
  to: Array<ReachTo> | null;
}

export interface ReachTo {
  codes?: Codes;
  from?: string;
  gossip: string;
  gossip_port: string;
  id: string;
  mesh: string;
  mesh_port: string;
  name: string;
  rank_ports?: string;
  ranks?: string;
  udp: string;
}

export interface Readers {
  alias: string;
  owner: string;
  private: boolean;
  project: string;
  readers: Array<string> | null;
}

export interface ReadersAnswer {
  projects: Array<Readers> | null;
}

export interface ReadersPatch {
  add?: Array<string> | null;
  private?: boolean | null;
  project: string;
  remove?: Array<string> | null;
}

export interface ReceivedSecret {
  by: string;
  name: string;
  project: string;
  source: string;
}

export interface ReindexAnswer {
  nodes: Array<Reindexed> | null;
  warnings?: Array<Problem> | null;
}

export interface Reindexed {
  away: boolean;
  changed: number;
  codes?: Codes;
  error: string;
  missing: number;
  name: string;
  node: string;
  runs: number;
  series: number;
  strangers: number;
}

export interface Replica {
  digest: string;
  goroutines: number;
  index: number;
}

export interface Report {
  author: string;
  content: ReportContent;
  created_at: string;
  deleted_at: string | null;
  edited_at: string;
  edited_by: string;
  id: number;
  may_edit: boolean;
  may_manage: boolean;
  private: boolean;
  project: string;
  revision: number;
  shared: boolean;
  text: string;
  title: string;
}

export interface ReportBlock {
  codes?: Codes;
  columns?: Array<ReportColumn> | null;
  count?: number;
  files?: string;
  kind: string;
  line: number;
  log_x?: boolean;
  log_y?: boolean;
  means?: MeanTable | null;
  metrics?: Array<string> | null;
  notes: Array<string> | null;
  problems: Array<Problem> | null;
  ranking: Ranking | null;
  runs: Array<ReportRun> | null;
  smoothing?: number;
  title: string;
  total: number;
  x?: string;
}

export interface ReportCell {
  best?: boolean;
  text: string;
}

export interface ReportColumn {
  codes?: Codes;
  kind: string;
  title: string;
}

export interface ReportContent {
  blocks: Array<ReportBlock> | null;
  body: unknown;
  private_projects: Array<string> | null;
  problems: Array<Problem> | null;
}

export interface ReportMergeRequest {
  base: string;
  text: string;
}

export interface ReportMerged {
  conflicts: number;
  newest: Report;
  text: string;
}

export interface ReportPictures {
  codes?: Codes;
  experiment: number;
  note: string;
  pictures: Array<MediaFile> | null;
}

export interface ReportPicturesAnswer {
  runs: Array<ReportPictures> | null;
}

export interface ReportPreviewRequest {
  author?: string;
  text: string;
}

export interface ReportRequest {
  project?: string | null;
  revision?: number;
  shared?: boolean | null;
  text?: string | null;
  title?: string | null;
}

export interface ReportRun {
  cells?: Array<ReportCell> | null;
  color: number;
  diverged: boolean;
  id: number;
  label?: string;
  name: string;
  started_at: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  stopped_early: boolean;
  training?: number;
}

export interface ReportSummary {
  author: string;
  created_at: string;
  deleted_at: string | null;
  edited_at: string;
  edited_by: string;
  id: number;
  may_edit: boolean;
  may_manage: boolean;
  private: boolean;
  project: string;
  revision: number;
  shared: boolean;
  title: string;
}

export interface ReportsAnswer {
  reports: Array<ReportSummary> | null;
}

export interface RerunRequest {
  active_environments?: Array<string> | null;
  after?: Array<number> | null;
  after_any?: Array<number> | null;
  after_failure?: Array<number> | null;
  code?: string;
  command?: Array<string> | null;
  config?: string;
  continue?: boolean;
  copy_within?: number | string | null;
  cpus?: number | null;
  datasets?: Array<string> | null;
  device?: string;
  env?: Record<string, string>;
  environment?: string;
  environment_snapshots?: Array<string> | null;
  exported?: Record<string, string>;
  files?: Record<string, string>;
  gpu_memory?: string;
  gpus?: number | null;
  hold?: boolean;
  hydra_sweep?: boolean;
  idle_limit?: number | string;
  image?: string;
  interactive?: boolean;
  key?: string;
  launcher?: string;
  lease?: string;
  local_data?: Array<string> | null;
  max_parallel?: number;
  memory?: string;
  name?: string;
  nodes?: number;
  notify?: Array<string> | null;
  notify_on?: Array<string> | null;
  on_contact_loss?: string;
  on_resume?: string;
  on_stall?: string;
  preemptible?: boolean;
  priority?: string;
  project?: string;
  resumable?: boolean | null;
  resume?: string;
  retries?: number | null;
  sbatch?: boolean;
  script?: string;
  search?: Array<string> | null;
  set?: Array<string> | null;
  stdin?: string;
  terminal?: Terminal | null;
  time_limit?: number | string;
  tty?: boolean;
  where?: Record<string, string>;
}

export interface Reservation {
  active: boolean;
  by: string;
  for: string;
  from: string;
  id: number;
  nodes: Array<string> | null;
  note: string;
  overlaps: Array<number> | null;
  preempts: Array<number> | null;
  to: string;
}

export interface ReservationsAnswer {
  reservations: Array<Reservation> | null;
}

export interface ReserveRequest {
  for?: string;
  from?: string | null;
  maintenance?: boolean;
  nodes: Array<string> | null;
  note?: string;
  to: string;
}

export interface Reserved {
  active: boolean;
  by: string;
  for: string;
  from: string;
  id: number;
  nodes: Array<string> | null;
  note: string;
  overlaps: Array<number> | null;
  preempts: Array<number> | null;
  to: string;
  warnings: Array<Problem> | null;
}

export interface Resources {
  cpu_seconds: number;
  cpu_share: number;
  cpus: number | null;
  mean_cpus: number;
  memory: number | null;
  memory_share: number;
  peak_cpus: number;
  peak_memory: number;
  peak_shm: number;
  read_bytes: number;
  written_bytes: number;
}

export interface Restart {
  codes?: Codes;
  doubtful: boolean;
  fetch?: string;
  sentence: string;
  state: string;
}

export interface Restored {
  at: string;
  attempt: number;
  codes?: Codes;
  missing?: string;
}

export interface Result {
  diverged: boolean;
  epoch: number | null;
  failed: boolean;
  final?: Array<string> | null;
  mean_of?: number;
  partial: boolean;
  ranking: Ranking;
  source?: ResultSource | null;
  step: number | null;
  value: number | null;
  values: Record<string, number | null>;
}

export interface ResultRow {
  attempt: number;
  created_at: string;
  ended_at: string | null;
  evaluates?: number;
  id: number;
  interrupted?: boolean;
  label?: string;
  metrics: Record<string, Value>;
  name: string;
  node: string;
  outcome: string;
  project: string;
  result: Result | null;
  settings: Record<string, unknown>;
  setup: Record<string, string>;
  started_at: string | null;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held";
  sweep: number | null;
  tags: Array<string> | null;
  training?: number;
  trainings?: Array<ResultRow> | null;
  unfinished?: boolean;
  user: string;
  value: number | null;
}

export interface ResultSource {
  attempt: number;
  file: string;
  line?: number;
  text?: string;
}

export interface ResultTable {
  analysis: Analysis | null;
  curves: Array<Metrics> | null;
  goals: Record<string, string>;
  index: number;
  keys: Array<SettingKey> | null;
  missing: Array<number> | null;
  ranking: Ranking | null;
  resolved: Record<string, string>;
  runs: Array<ResultRow> | null;
  same: Record<string, unknown>;
  total: number;
}

export interface Resumable {
  codes?: Codes;
  option: string;
  reason: string;
  record: string;
  value: boolean;
}

export interface ResumeRecord {
  at: string;
  experiment: number;
  program: string;
  user: string;
  verdict: string;
}

export interface ResumeRecords {
  records: Array<ResumeRecord> | null;
}

export interface RolePatch {
  account?: string | null;
  allow_setuid?: boolean | null;
  blocked?: boolean | null;
  role?: "viewer" | "member" | "admin";
  signs_in_as?: string | null;
  subject?: string | null;
}

export interface RulePreview {
  matches: number;
  rule: string;
  samples: Array<RuleSample> | null;
}

export interface RuleSample {
  experiment: number;
  line: number;
  text: string;
  values: Record<string, number | null>;
}

export interface RulesPreview {
  goal: string;
  metric: string;
  problem?: Problem | null;
  rules: Array<RulePreview> | null;
  runs: number;
  warnings: Array<Problem> | null;
}

export interface RulesRequest {
  experiment?: number;
  project: string;
  rules: Array<string> | null;
}

export interface RunAtRisk {
  bytes: number;
  files: number;
  id: number;
  name: string;
  project: string;
  user: string;
}

export interface RunCheckpoints {
  delete: Array<CheckpointFile> | null;
  experiment: number;
  keep: Array<CheckpointFile> | null;
}

export interface RunComparison {
  codes?: Codes;
  interrupted?: string;
  parts: Array<ComparedPart> | null;
}

export interface RunFile {
  attempt: number;
  auxiliary?: boolean;
  input?: boolean;
  kind: string;
  link?: string;
  modified_at: string;
  node: string;
  node_id: string;
  path: string;
  size: number;
  view: string;
}

export interface RunFiles {
  codes?: Codes;
  conditions?: Array<Condition> | null;
  copies: number;
  dir_links?: Record<string, string>;
  environments?: Array<string> | null;
  files: Array<RunFile> | null;
  lost?: boolean;
  missing?: Array<RunFile> | null;
  missing_note?: string;
  next: string;
  note: string;
  outside?: Array<string> | null;
  outside_guessed?: Array<string> | null;
  passed: number;
  ranks?: number;
  source: string;
  symlinks?: Record<string, string>;
}

export interface RunResources {
  cpu_seconds: number;
  cpu_share: number;
  cpus: number | null;
  mean_cpus: number;
  memory: number | null;
  memory_share: number;
  peak_cpus: number;
  peak_memory: number;
  peak_shm: number;
  read_bytes: number;
  token: string;
  written_bytes: number;
}

export interface Sandbox {
  url: string;
}

export interface SavedView {
  address: string;
  author: string;
  edited_at: string;
  id: number;
  may_edit: boolean;
  name: string;
  project: string;
  revision: number;
}

export interface SavedViewRequest {
  address?: string;
  name?: string;
  revision?: number;
}

export interface SavedViewsAnswer {
  views: Array<SavedView> | null;
}

export interface Scan {
  bytes: number;
  codes?: Codes;
  dataset: string;
  error: string;
  files: number;
  id: string;
  index: number;
  node: string;
  path: string;
  state: string;
  total_bytes: number;
  total_files: number;
  trees: Array<ScannedTree> | null;
  unchanged: boolean;
  version: number;
  warnings: Array<string> | null;
}

export interface ScannedTree {
  bytes: number;
  files: number;
  id: string;
  new_bytes?: number;
  path: string;
}

export interface Scheduling {
  available: boolean;
  avoid_outside: boolean;
  avoid_outside_available: boolean;
  min_slice_s: number;
  order: string;
  packing: boolean;
  time_slicing: boolean;
  time_slicing_available: boolean;
}

export interface SchedulingPatch {
  avoid_outside?: boolean | null;
  min_slice?: number | string | null;
  order?: string;
  packing?: boolean | null;
  time_slicing?: boolean | null;
}

export interface Search {
  best: BestTrial | null;
  checks: Array<SearchCheck> | null;
  codes?: Codes;
  counts: Record<string, number>;
  diverged: number;
  factor: number;
  fallback: boolean;
  goal: string;
  guessed: boolean;
  max_parallel: number;
  method: string;
  metric: string;
  random_trials: number;
  ranges: Array<SearchRange> | null;
  seed: number | null;
  stop: string;
  stopped_early: number;
  sweep: number;
  trials: number;
  warning: string;
}

export interface SearchAnswer {
  search: Search | null;
}

export interface SearchCheck {
  reached: number;
  stopped: number;
  values: number;
}

export interface SearchRange {
  choices: Array<string> | null;
  integer: boolean;
  key: string;
  log: boolean;
  max: number;
  min: number;
  step: number;
}

export interface Secret {
  by: string;
  machines: number;
  name: string;
  project: string;
  set_at: string;
  user: string;
}

export interface SecretRequest {
  name: string;
  project?: string;
  value: string;
}

export interface SecretsAnswer {
  secrets: Array<Secret> | null;
}

export interface SeedGroup {
  best: number;
  deviation: number | null;
  interrupted?: Array<number> | null;
  mean: number | null;
  mixed?: Array<string> | null;
  outcomes: Outcomes;
  settings: Record<string, unknown>;
}

export interface Session {
  created_at: string;
  current: boolean;
  expires: string;
  id: string;
  role: "viewer" | "member" | "admin";
  user: string;
}

export interface SessionsAnswer {
  sessions: Array<Session> | null;
}

export interface SettingKey {
  key: string;
  role: string;
}

export interface Share {
  fraction: number;
  gpu_seconds: number;
  gpus: number;
  name: string;
  waiting: number;
}

export interface Shares {
  half_life_s: number;
  order: string;
  people: Array<Share> | null;
  projects: Array<Share> | null;
  rates: Rates;
}

export interface Slowdown {
  codes?: Codes;
  factor: number;
  sentence: string;
  twins: number;
  waits_for_files: boolean;
}

export interface SnapshotRequest {
  node?: string;
  path: string;
}

export interface Space {
  total: number;
  used: number;
}

export interface Span {
  basis: string;
  experiment: number;
  from: string;
  label?: string;
  name: string;
  overrun: boolean;
  paused: boolean;
  pauses: boolean;
  running: boolean;
  to: string | null;
  user: string;
}

export interface Spec {
  after: Array<number> | null;
  after_any?: Array<number> | null;
  after_failure?: Array<number> | null;
  chosen_files?: Array<ChosenFile> | null;
  code: string;
  codes?: Codes;
  command: Array<string> | null;
  device: string;
  env: Array<string> | null;
  environment: string;
  epochs: number;
  files?: Record<string, string>;
  gpu_memory: number;
  gpus: number;
  image: string;
  input_list?: Array<ListedInput> | null;
  inputs?: Array<Input> | null;
  launcher: string;
  local_data?: Array<string> | null;
  max_parallel: number;
  nodes: number;
  on_contact_loss: string;
  options: Record<string, unknown>;
  retries: number;
  shell: string;
  time_limit_s: number;
  where: Record<string, string>;
}

export interface StackFrame {
  file: string;
  function: string;
  line: number;
}

export interface StackGroup {
  codes?: Codes;
  problem?: string;
  processes: Array<StackProcess> | null;
  source: string;
  threads: Array<StackThread> | null;
}

export interface StackProcess {
  command: string;
  file?: string;
  node: string;
  pid: number;
  rank: number | null;
  state: string;
  worker: number | null;
}

export interface StackThread {
  frames: Array<StackFrame> | null;
  name: string;
}

export interface Stacks {
  at: string;
  attempt: number;
  codes?: Codes;
  experiment: number;
  groups: Array<StackGroup> | null;
  problems: Array<string> | null;
  saved: boolean;
}

export interface Stall {
  codes?: Codes;
  longest_pause_s: number;
  sentence: string;
  since: string;
}

export interface StateVersion {
  version: number;
}

export interface Storage {
  machines: Array<MachineStorage> | null;
  projects: Array<DiskOwner> | null;
  users: Array<DiskOwner> | null;
}

export interface Stray {
  codes?: Codes;
  experiment: number;
  reason: string;
  token: string;
}

export interface Subscription {
  created_at: string;
  id: string;
  language: string;
  machines: boolean;
  on: Array<string> | null;
  problem: string;
  problem_at: string | null;
  project: string;
  url: string;
  user: string;
  warnings?: Array<Problem> | null;
}

export interface SubscriptionRequest {
  language?: string;
  on?: Array<string> | null;
  project?: string;
  url: string;
}

export interface Sweep {
  best: SweepBest | null;
  counts: Record<string, number>;
  created_at: string;
  ended_at: string | null;
  expected_end: Estimate | null;
  failure?: SweepFailure | null;
  id: number;
  keys: Array<string> | null;
  label?: string;
  left_s: number | null;
  name: string;
  paused: number;
  project: string;
  ranking: Ranking | null;
  search: boolean;
  total: number;
  user: string;
}

export interface SweepBest {
  failed: boolean;
  id: number;
  name: string;
  value: number;
}

export interface SweepFailure {
  codes?: Codes;
  count: number;
  error: string;
  experiment: number;
  held_until: string | null;
  nodes: Array<string> | null;
}

export interface SweepsAnswer {
  sweeps: Array<Sweep> | null;
}

export interface Table {
  columns: Array<string> | null;
  confusion: Confusion | null;
  curves: Array<PRCurve> | null;
  mean_ap: number | null;
  notes: Array<MetricNote> | null;
  rows: Array<Array<string> | null> | null;
  total: number;
}

export interface TableCell {
  best: boolean;
  deviation: number | null;
  mean: number | null;
  n: number;
  text: string;
}

export interface TableColumn {
  at: string;
  goal: string;
  metric: string;
  name: string;
  title: string;
}

export interface TableRow {
  cells: Array<TableCell> | null;
  codes?: Codes;
  count: string;
  evaluations?: Array<number> | null;
  excluded: Record<string, Array<number> | null>;
  interrupted?: Array<number> | null;
  labels: Array<string> | null;
  mixed?: Array<string> | null;
  runs: Array<number> | null;
  settings: Record<string, unknown>;
}

export interface Takeover {
  at: string | null;
  inferred: boolean;
  loaded: boolean;
}

export interface Terminal {
  borrowed?: boolean;
  directories?: Array<Directory> | null;
  home?: string;
  left?: Array<LeftBehind> | null;
  no_search?: boolean;
  node?: string;
  own?: Array<OwnData> | null;
  reached?: Array<string> | null;
  shipped?: Array<string> | null;
  variables?: Array<string> | null;
}

export interface Timeline {
  gpus: Array<GPUTimeline> | null;
  now: string;
  reservations: Array<Reservation> | null;
}

export interface TokenInfo {
  by: string;
  created_at: string;
  expired: boolean;
  expires: string | null;
  id: string;
  kind: string;
  parent?: string;
  role: "viewer" | "member" | "admin" | "";
  user: string;
  uses: number;
}

export interface TokenRequest {
  kind: string;
  role?: "viewer" | "member" | "admin";
  ttl?: number | string;
  user?: string;
  uses?: number;
}

export interface TokensAnswer {
  tokens: Array<TokenInfo> | null;
}

export interface Training {
  averaged?: boolean;
  codes?: Codes;
  label: string;
  log?: string;
  number: number;
  params: Record<string, unknown>;
  problem?: string;
  result: Result | null;
  state: string;
}

export interface Transfer {
  codes?: Codes;
  done: number;
  fraction: number;
  left_s: number | null;
  nodes: Array<string> | null;
  rate: number;
  total: number;
  what: string;
}

export interface TreeAtRisk {
  bytes: number;
  kind: string;
  name: string;
  original: boolean;
  user: string;
}

export interface TreeHolder {
  codes?: Codes;
  node: string;
  online: boolean;
  original: boolean;
  path: string;
  pinned: boolean;
  rate: number;
  reason: string;
  received: number;
  remaining: number;
  state: string;
  syncing?: boolean;
}

export interface Unchanged {
  id: number;
  status: "pending" | "running" | "completed" | "failed" | "cancelled" | "held" | null;
}

export interface UnixAccount {
  machine: string;
  missing?: boolean;
  name: string;
  shared?: boolean;
  uid: number;
}

export interface Unsaved {
  clean?: boolean;
  id: number;
  label?: string;
  name: string;
  since: string;
  user: string;
}

export interface Upgraded {
  codes?: Codes;
  reason: string;
  sha256: string;
  state: string;
}

export interface UpstreamAnswerUpstreamProject {
  data: UpstreamProject;
  meta: UpstreamMeta;
}

export interface UpstreamAnswerUpstreamRows {
  data: UpstreamRows;
  meta: UpstreamMeta;
}

export interface UpstreamJob {
  assigned_device: string | null;
  completed_at: string | null;
  created_at: string;
  current_epoch: number | null;
  current_metrics: Record<string, unknown>;
  error_message: string | null;
  experiment_uid: string;
  max_retries: number;
  metadata: Record<string, unknown>;
  name: string;
  priority: string;
  progress: number;
  project: string;
  queued_at: string;
  retry_count: number;
  started_at: string | null;
  status: string;
  tags: Array<string> | null;
  total_epochs: number | null;
  user: string;
}

export interface UpstreamList {
  jobs: Array<UpstreamJob> | null;
  total: number;
}

export interface UpstreamMeta {
  message?: string;
  timestamp: string;
  version: string;
}

export interface UpstreamProject {
  experiment_count: number;
  experiments: Array<UpstreamRun> | null;
  project: string;
}

export interface UpstreamRows {
  columns?: Array<string> | null;
  data?: Array<Record<string, unknown>> | null;
  file_path?: string;
  series?: Record<string, Array<unknown> | null>;
  steps?: Array<unknown> | null;
  total_points?: number | null;
  total_steps?: number | null;
}

export interface UpstreamRun {
  config_path: string;
  final_metrics: Record<string, unknown>;
  finished_at: string | null;
  hyperparameters: Record<string, unknown>;
  last_updated: string;
  max_metrics: Record<string, unknown>;
  mean_metrics: Record<string, unknown>;
  metrics_path: string;
  min_metrics: Record<string, unknown>;
  notes: string;
  reproducibility: Record<string, unknown>;
  run_name: string;
  started_at: string | null;
  status: string;
  tags: Array<string> | null;
  total_steps: number;
}

export interface UpstreamStats {
  avg_execution_time_minutes: number | null;
  avg_queue_time_minutes: number | null;
  cancelled_jobs: number;
  completed_jobs: number;
  failed_jobs: number;
  longest_running_job_minutes: number | null;
  pending_jobs: number;
  queued_jobs: number;
  running_jobs: number;
  total_cpu_cores: number;
  total_gpu_count: number;
  total_jobs: number;
  total_memory_gb: number;
  used_cpu_cores: number;
  used_gpu_count: number;
  used_memory_gb: number;
}

export interface UsageAnswer {
  from: string;
  rows: Array<UsageRow> | null;
  total: UsageSum;
  until: string;
}

export interface UsageRow {
  day?: string;
  disk_bytes: number;
  ended: Record<string, number>;
  gpu_seconds: number | null;
  idle_gpu_seconds: number | null | null;
  measured_gpu_seconds: number | null;
  month: string;
  outside_gpu_seconds: number | null;
  project: string;
  runs: number;
  starts: number;
  user: string;
  waited_seconds: number | null;
}

export interface UsageSum {
  disk_bytes: number;
  ended: Record<string, number>;
  gpu_seconds: number | null;
  idle_gpu_seconds: number | null | null;
  measured_gpu_seconds: number | null;
  outside_gpu_seconds: number | null;
  runs: number;
  starts: number;
  waited_seconds: number | null;
}

export interface User {
  account: string;
  allow_setuid: boolean;
  assigned_role?: "viewer" | "member" | "admin";
  blocked?: boolean;
  counts: Record<string, number>;
  disk_bytes: number;
  experiments: number;
  expires?: string | null;
  gpu_seconds: number | null;
  idle_gpu_seconds: number | null | null;
  issuer?: string;
  machines?: Array<string> | null;
  name: string;
  only_user_id?: boolean;
  removed?: boolean;
  role: "viewer" | "member" | "admin" | "";
  runs_as?: UnixAccount | null;
  signs_in_as?: string;
  status?: string;
  subject?: string;
  user_id: number;
  waited_seconds: number | null;
}

export interface UserRemoval {
  blocked: boolean;
  cancel_command: string;
  held: Array<number> | null;
  machines?: Array<string> | null;
  owned?: Owned | null;
  reservations: Array<number> | null;
  running: Array<number> | null;
  secrets: number;
  sessions: number;
  shells: Array<number> | null;
  subscriptions: number;
  tokens: number;
}

export interface UsersAnswer {
  users: Array<User> | null;
}

export interface Value {
  alias_of?: string;
  diverged?: number | null | null;
  last: number | null;
  max: number | null;
  min: number | null;
  split?: string;
}

export interface Variant {
  runs: Array<number> | null;
  values: Record<string, unknown>;
}
