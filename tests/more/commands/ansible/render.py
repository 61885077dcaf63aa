"""Renders templates as Ansible's `template` module does: render.py RECIPE TEMPLATES RESULTS"""

import json
import sys
import tomllib

from ansible.errors import AnsibleError
from ansible.plugins.loader import init_plugin_loader
from ansible.template import Templar, trust_as_template


def render(variables, source):
    templar = Templar(variables={"vars": variables})
    try:
        text = templar.template(trust_as_template(source), escape_backslashes=False)
    except AnsibleError as error:
        return {"Err": str(error)}
    return {"Ok": "" if text is None else str(text)}


init_plugin_loader()
with open(sys.argv[1], "rb") as recipe, open(sys.argv[2], "rb") as sources:
    variables = tomllib.load(recipe)["vars"]
    results = [render(variables, source) for source in json.load(sources)]
with open(sys.argv[3], "w") as output:
    json.dump(results, output)
