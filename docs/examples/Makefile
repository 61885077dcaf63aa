# For a directory that holds recipes and their locks:
#
#   make                        build the images of RECIPE
#   make check                  build them twice and compare bit for bit, then boot them
#   make release                sign what can be published, check it, and copy it to PUBLISH
#   make renew                  give the running nodes new certificates; commit the lock afterwards
#   make outdated               shows which packages and etcd are newer
#   make update                 pins them
RECIPE ?= home
IMGBUILD ?= imgbuild
SIGN_KEY ?= $(HOME)/.minisign/minisign.key
PUBLIC_KEY ?= minisign.pub
PUBLISH ?= example.org:/var/www/images

.PHONY: all check release renew outdated update
all:
	$(IMGBUILD) --recipe $(RECIPE)

check:
	$(IMGBUILD) build $(RECIPE) --check
	$(IMGBUILD) run $(RECIPE) --until healthy

release: check
	$(IMGBUILD) release $(RECIPE) --sign-key $(SIGN_KEY)
	$(IMGBUILD) verify releases/$(RECIPE) --key $(PUBLIC_KEY)
	rsync --archive --delete releases/$(RECIPE)/ $(PUBLISH)/$(RECIPE)/

renew:
	$(IMGBUILD) renew $(RECIPE)

outdated:
	$(IMGBUILD) lock $(RECIPE) --all --dry-run

update:
	$(IMGBUILD) lock $(RECIPE) --all
