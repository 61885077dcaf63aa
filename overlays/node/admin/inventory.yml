# The nodes of {{ cluster }} for Ansible:  ansible -i inventory.yml {{ groups[0].name }} -m raw -a '{{ command }}'
# (The nodes have no Python, which the `raw` module does not need.)
{%- for group in groups %}
{{ group.name }}:
  hosts:
{%- for node in group.nodes %}
    "{{ node.name }}":
      ansible_host: "{{ node.address }}"
{%- if node.port %}
      ansible_port: {{ node.port }}
{%- endif %}
{%- endfor %}
  vars:
    ansible_user: root
    # Host keys are listed by node name.
    ansible_ssh_common_args: >-
      -o {% raw %}{{ ('UserKnownHostsFile="' ~ inventory_dir | replace('%', '%%') ~ '/ssh_known_hosts"') | quote }}{% endraw %}
      -o HostKeyAlias={% raw %}{{ inventory_hostname }}{% endraw %}
{%- endfor %}
