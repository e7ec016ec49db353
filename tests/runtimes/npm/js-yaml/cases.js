import { dump, load } from "js-yaml";

export function readme() {
  const settings = load(`
retry: &retry { attempts: 3, jitter: true }
queues:
  - name: orders
    retry: *retry
    note: >
      Paid orders
      only
`);
  return [settings, dump(settings)];
}
