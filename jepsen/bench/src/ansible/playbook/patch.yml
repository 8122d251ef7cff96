# A rolling patch with the handover, health checks and soak that Rollcall uses. Variables: batches and soak_seconds.
- name: Download everywhere before the first restart
  hosts: all
  strategy: free
  tasks:
    - name: Refresh the lists and download
      ansible.builtin.shell: apt-get -qq --error-on=any update && apt-get -qqy --download-only --with-new-pkgs upgrade
    - name: Read the Redis role
      ansible.builtin.command: redis-cli role
      register: role
      when: "'redis' in group_names"
    - name: Sort the Redis servers by role
      ansible.builtin.group_by:
        key: "role_{{ role.stdout_lines[0] }}"
      when: "'redis' in group_names"

- name: Patch the replicas and the web servers, and then the primaries
  hosts: role_slave:web:role_master
  serial: "{{ batches }}"
  strategy: free
  tasks:
    # Two elections at the same moment collide.
    - name: Hand over to the replica
      ansible.builtin.shell: |
        set -e
        redis-cli -h "$(redis-cli info replication | sed -n 's/^slave0:ip=\([^,]*\),.*state=online.*/\1/p')" cluster failover
        until redis-cli info replication | grep -q ^role:slave; do sleep 0.05; done
      throttle: 1
      timeout: 30
      when: "'role_master' in group_names"
    - name: Upgrade, and let needrestart restart what uses replaced files
      ansible.builtin.apt:
        upgrade: safe
        force_apt_get: true
      environment:
        NEEDRESTART_MODE: a
    - name: Wait until the service is healthy, and check again after the soak
      ansible.builtin.shell: |
        is_healthy() {
        {% if 'redis' in group_names %}
          redis-cli cluster info | grep -q ^cluster_state:ok && redis-cli info replication | grep -q ^master_link_status:up
        {% else %}
          curl -fsS -o /dev/null http://localhost/
        {% endif %}
        }
        until is_healthy; do sleep 0.1; done
        sleep {{ soak_seconds }}
        is_healthy
      timeout: 300
