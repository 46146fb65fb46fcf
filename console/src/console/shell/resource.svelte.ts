// Data that a component reads from the member, and keeps current while it is mounted.

export interface Resource<T> {
  /** The latest result. It stays while the next one is read, and when a repetition fails. */
  readonly value: T | undefined;
  readonly error: unknown;
  readonly loading: boolean;
  reload: () => void;
}

/**
 * Runs `load` now, and again when state changes that it has read before its first `await`.
 * With `everyMs` it is also repeated, unless the tab is hidden. An outdated run is aborted.
 */
export function resource<T>(
  load: (signal: AbortSignal) => Promise<T>,
  options = { everyMs: 0 },
): Resource<T> {
  let value = $state.raw<T>();
  let error = $state.raw<unknown>();
  let loading = $state(true);
  let round = $state(0);

  $effect(() => {
    void round;
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout>;
    const repeat = () => {
      timer = setTimeout(() => (document.hidden ? repeat() : run(false)), options.everyMs);
    };
    const run = async (isFirst: boolean) => {
      const [result] = await Promise.allSettled([load(abort.signal)]);
      if (abort.signal.aborted) return;
      if (result.status === "fulfilled") [value, error] = [result.value, undefined];
      else [value, error] = [isFirst ? undefined : value, result.reason];
      loading = false;
      if (options.everyMs) repeat();
    };
    loading = true;
    void run(true);
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  });

  return {
    get value() {
      return value;
    },
    get error() {
      return error;
    },
    get loading() {
      return loading;
    },
    reload: () => void round++,
  };
}
